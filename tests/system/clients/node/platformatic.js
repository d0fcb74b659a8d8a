// Test @platformatic/kafka with the broker in the first argument. Prints "done" at the end.
import { randomUUID } from 'node:crypto'
import {
  Admin, compressionsAlgorithms, Consumer, Producer, stringDeserializers, stringSerializers
} from '@platformatic/kafka'
import { check, eventually, MANY, START_MS } from './shared.js'

const client = { clientId: 'test', bootstrapBrokers: [process.argv[2]], metadataMaxAge: 500 }
const admin = new Admin(client)
const codecs = Object.keys(compressionsAlgorithms).filter(each => compressionsAlgorithms[each].available)
const strings = { serializers: stringSerializers, deserializers: stringDeserializers }

async function topics () {
  const [work] = await admin.createTopics({ topics: ['work'], partitions: 4, replicas: 1 })
  check(work.partitions === 4, 'a topic has its partitions')
  await admin.createTopics({ topics: ['odd'], partitions: 1, replicas: 1 })
  await admin.createTopics({ topics: ['wide'], partitions: MANY, replicas: 1 })
  const resource = { resourceType: 2, resourceName: 'work' }
  await admin.incrementalAlterConfigs({
    resources: [{ ...resource, configs: [{ name: 'retention.ms', configOperation: 0, value: '-1' }] }]
  })
  await eventually('a topic is configured', async () => {
    const [{ configs }] = await admin.describeConfigs({ resources: [{ ...resource, configurationKeys: ['retention.ms'] }] })
    return configs[0].value === '-1'
  })
}

async function everyCodec () {
  const producer = new Producer({ ...client, ...strings, idempotent: true })
  for (const compression of codecs) {
    const messages = Array.from({ length: 40 }, (_, number) => ({
      topic: 'work', partition: number % 4, key: `${number}`, value: '-'.repeat(200), headers: { n: `${number}` },
      timestamp: BigInt(START_MS + number)
    }))
    const { offsets } = await producer.send({ messages, compression })
    check(offsets.length === 4, 'each partition has an offset')
  }
  await producer.send({ messages: [{ topic: 'odd' }, { topic: 'odd', value: 'x'.repeat(900_000) }] })
  await producer.send({ messages: [{ topic: 'made-by-platformatic', value: 'v' }], autocreateTopics: true })
  await producer.close()
  const found = await read('odd', 2)
  check(!found[0].key?.length && !found[0].value?.length, 'null keys and values stay null')
  check(found[1].value.length === 900_000, 'a big record comes back')
}

async function read (topic, count, offset = 0n) {
  const consumer = new Consumer({ ...client, ...strings, groupId: `reader-${topic}` })
  const offsets = Array.from({ length: topic === 'work' ? 4 : 1 }, (_, partition) => ({ topic, partition, offset }))
  const stream = await consumer.consume({ topics: [topic], mode: 'manual', offsets, maxWaitTime: 100 })
  const found = []
  for await (const message of stream) {
    found.push(message)
    if (found.length === count) break
  }
  await consumer.close(true)
  return found
}

async function seekAndTimes () {
  const [first] = await read('work', 1, 20n)
  check(first.offset === 20n && first.headers.get('n') === first.key, 'a reader begins where it wants')
  const consumer = new Consumer({ ...client, groupId: 'times' })
  const found = await consumer.listOffsetsWithTimestamps({ topics: ['work'], timestamp: BigInt(START_MS + 5) })
  check(found.get('work').get(0).offset === 2n, 'a time is found')
  await consumer.close()
}

// Only a whole stream can be paused, not a partition.
async function manyPartitionsAndAPause () {
  const producer = new Producer({ ...client, ...strings })
  await producer.send({ messages: Array.from({ length: MANY }, (_, partition) => ({ topic: 'wide', partition, value: 'v' })) })
  await producer.close()
  const [paused, other] = [await follow('wide'), await follow('wide')]
  paused.stream.pause()
  for (const { stream, found } of [paused, other]) stream.on('data', ({ partition }) => found.add(partition))
  await eventually('all partitions are read', () => other.found.size === MANY)
  check(paused.found.size === 0, 'a paused stream is silent')
  paused.stream.resume()
  await eventually('a resumed stream is read', () => paused.found.size === MANY)
  for (const { consumer } of [paused, other]) await consumer.close(true)
}

async function follow (topic) {
  const consumer = new Consumer({ ...client, ...strings, groupId: `follower-${randomUUID()}` })
  return { consumer, stream: await consumer.consume({ topics: [topic], mode: 'earliest', maxWaitTime: 100 }), found: new Set() }
}

async function member (groupInstanceId) {
  const consumer = new Consumer({ ...client, ...strings, groupId: 'team', groupInstanceId, heartbeatInterval: 200 })
  const stream = await consumer.consume({ topics: ['work'], mode: 'committed', fallbackMode: 'earliest', autocommit: 100, maxWaitTime: 100 })
  stream.on('data', () => {})
  return consumer
}

async function assignedByTheBroker () {
  const settings = { ...client, ...strings, groupId: 'assigned', groupProtocol: 'consumer' }
  const all = [new Consumer(settings), new Consumer(settings)]
  const streams = []
  for (const each of all) {
    streams.push(await each.consume({ topics: ['work'], mode: 'committed', fallbackMode: 'earliest', maxWaitTime: 100 }))
    streams.at(-1).on('data', () => {})
  }
  const leave = async () => {
    await streams.pop().close()
    await all.pop().close(true)
  }
  const sizes = () => all.map(each => (each.assignments ?? []).reduce((sum, { partitions }) => sum + partitions.length, 0))
  await eventually('two share what the broker assigns', async () => `${sizes()}` === '2,2')
  await leave()
  await eventually('one gets all from the broker', async () => `${sizes()}` === '4')
  await leave()
}

async function holders () {
  const { state, members } = (await admin.describeGroups({ groups: ['team'] })).get('team')
  return state === 'STABLE' ? [...members.values()].filter(each => each.assignments?.get('work')?.partitions.length).length : 0
}

async function members () {
  const all = [await member('desk-1'), await member()]
  await eventually('two share', async () => await holders() === 2)
  const described = (await admin.describeGroups({ groups: ['team'] })).get('team').members
  check([...described.values()].some(each => each.groupInstanceId === 'desk-1'), 'a static member is described')
  all.push(await member())
  await eventually('three share', async () => await holders() === 3)
  await all.pop().close(true)
  await all.pop().close(true)
  await eventually('one is left with all', async () => await holders() === 1)
  await eventually('all is committed', async () => {
    return (await committed()).every(({ committedOffset }) => committedOffset === 10n * BigInt(codecs.length))
  })
  await all.pop().close(true)
}

async function committed () {
  const [{ topics: [work] }] = await admin.listConsumerGroupOffsets({ groups: ['team'] })
  return work.partitions
}

// Abort a transaction and commit another one with an offset. Only the second record is visible.
async function transactions () {
  await admin.createTopics({ topics: ['exact'], partitions: 1, replicas: 1 })
  const consumer = new Consumer({ ...client, ...strings, groupId: 'exact' })
  const stream = await consumer.consume({ topics: ['work'], mode: 'earliest', autocommit: false, maxWaitTime: 100 })
  const { value: message } = await stream[Symbol.asyncIterator]().next()
  const producer = new Producer({ ...client, ...strings, transactionalId: 'platformatic', idempotent: true })
  const first = await producer.beginTransaction()
  await first.send({ messages: [{ topic: 'exact', value: 'aborted' }] })
  await first.abort()
  const second = await producer.beginTransaction()
  await second.send({ messages: [{ topic: 'exact', value: 'committed' }] })
  await second.addConsumer(consumer)
  await second.addOffset(message)
  await second.commit()
  await producer.close()
  await consumer.close(true)
  const [{ value }] = await read('exact', 1)
  check(value === 'committed', 'an aborted record is not read')
  const [{ topics: [{ partitions }] }] = await admin.listConsumerGroupOffsets({ groups: ['exact'] })
  check(partitions.some(({ committedOffset }) => committedOffset > 0n), 'offsets are committed with a transaction')
}

async function groupsAndTopicsGo () {
  check((await admin.listGroups()).has('team'), 'groups are listed')
  await admin.alterConsumerGroupOffsets({
    groupId: 'team', topics: [{ name: 'work', partitionOffsets: [{ partition: 0, offset: 7n }] }]
  })
  check((await committed()).find(({ partitionIndex }) => partitionIndex === 0).committedOffset === 7n, 'offsets are moved')
  await admin.deleteGroups({ groups: ['team'] })
  await admin.deleteRecords({ topics: [{ name: 'work', partitions: [{ partition: 0, offset: 3n }] }] })
  await admin.deleteTopics({ topics: ['odd'] })
}

for (const step of [topics, everyCodec, seekAndTimes, manyPartitionsAndAPause, members, assignedByTheBroker, transactions, groupsAndTopicsGo]) {
  if (process.env.TRACE) console.log(step.name)
  await step()
}
await admin.close()
console.log('done')
