// Test kafkajs with the broker in the first argument. Prints "done" at the end.
import { randomUUID } from 'node:crypto'
import kafkajs from 'kafkajs'
import snappy from 'kafkajs-snappy'
import { compress, decompress, init } from '@bokuweb/zstd-wasm'
import { lz4Compress, lz4Decompress } from '@platformatic/wasm-utils'
import { check, eventually, MANY, START_MS } from './shared.js'

const { AssignerProtocol, CompressionCodecs, CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = kafkajs
CompressionCodecs[CompressionTypes.Snappy] = snappy
CompressionCodecs[CompressionTypes.LZ4] = codec(lz4Compress, lz4Decompress)
CompressionCodecs[CompressionTypes.ZSTD] = codec(compress, decompress)
await init()

function codec (compress, decompress) {
  return () => ({
    compress: async encoder => Buffer.from(compress(encoder.buffer)),
    decompress: async buffer => Buffer.from(decompress(buffer))
  })
}

const kafka = new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.NOTHING })
const admin = kafka.admin()
await admin.connect()

async function topics () {
  await admin.createTopics({ topics: [{ topic: 'work', numPartitions: 4 }, { topic: 'wide', numPartitions: MANY }, { topic: 'odd' }] })
  const { topics: [work] } = await admin.fetchTopicMetadata({ topics: ['work'] })
  check(work.partitions.length === 4, 'a topic has its partitions')
  const resource = { type: ConfigResourceTypes.TOPIC, name: 'work' }
  await admin.alterConfigs({ resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '-1' }] }] })
  await eventually('a topic is configured', async () => {
    const { resources } = await admin.describeConfigs({ resources: [{ ...resource, configNames: ['retention.ms'] }] })
    return resources[0].configEntries[0].configValue === '-1'
  })
}

async function everyCodec () {
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (const compression of Object.values(CompressionTypes)) {
    const messages = Array.from({ length: 40 }, (_, number) => ({
      partition: number % 4, key: `${number}`, value: '-'.repeat(200), headers: { n: `${number}` }, timestamp: `${START_MS + number}`
    }))
    await producer.send({ topic: 'work', compression, acks: -1, messages })
  }
  const big = Buffer.alloc(900_000, 'x')
  await producer.send({ topic: 'odd', messages: [{ key: null, value: null }, { value: big }] })
  await producer.send({ topic: 'made-by-kafkajs', messages: [{ value: 'v' }] })
  await producer.disconnect()
  const found = await read('odd', 2)
  check(found[0].key === null && found[0].value === null, 'null keys and values stay null')
  check(found[1].value.equals(big), 'a big record comes back')
}

async function read (topic, count, seek) {
  const found = []
  const consumer = await reader(topic, ({ partition, message }) => { if (partition === 0) found.push(message) })
  if (seek !== undefined) consumer.seek({ topic, partition: 0, offset: `${seek}` })
  await eventually('records are read', () => found.length >= count)
  await consumer.disconnect()
  return found
}

// The consumer is still joining the group, so `seek` takes effect before its first fetch.
async function reader (topic, see) {
  const consumer = kafka.consumer({ groupId: `reader-${randomUUID()}`, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  consumer.run({ eachMessage: async each => see(each) })
  return consumer
}

async function manyPartitionsAndOnePaused () {
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'wide', messages: Array.from({ length: MANY }, (_, partition) => ({ partition, value: 'v' })) })
  await producer.disconnect()
  const found = new Set()
  const first = [{ topic: 'wide', partitions: [0] }]
  const consumer = await reader('wide', ({ partition }) => found.add(partition))
  consumer.pause(first)
  await eventually('all others are read', () => found.size >= MANY - 1)
  check(!found.has(0), 'a paused partition is silent')
  consumer.resume(first)
  await eventually('a resumed partition is read', () => found.has(0))
  await consumer.disconnect()
}

async function seekAndTimes () {
  const [first] = await read('work', 1, 20)
  check(first.offset === '20' && first.headers.n.equals(first.key), 'a reader seeks')
  const offsets = await admin.fetchTopicOffsetsByTimestamp('work', START_MS + 5)
  check(offsets.find(({ partition }) => partition === 0).offset === '2', 'a time is found')
}

async function member () {
  // kafkajs has one connection per broker, so heartbeats wait for fetch responses.
  const consumer = kafka.consumer({ groupId: 'team', heartbeatInterval: 200, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: 'work', fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch }) => {
      const offset = `${BigInt(batch.lastOffset()) + 1n}`
      await consumer.commitOffsets([{ topic: batch.topic, partition: batch.partition, offset, metadata: 'read' }])
    }
  })
  return consumer
}

async function holders () {
  const { groups: [{ state, members }] } = await admin.describeGroups(['team'])
  const assigned = members.map(({ memberAssignment }) => AssignerProtocol.MemberAssignment.decode(memberAssignment))
  return state === 'Stable' ? assigned.filter(each => each?.assignment.work?.length).length : 0
}

async function members () {
  const all = [await member(), await member()]
  await eventually('two share', async () => await holders() === 2)
  all.push(await member())
  await eventually('three share', async () => await holders() === 3)
  await all.pop().disconnect()
  await all.pop().disconnect()
  await eventually('one is left with all', async () => await holders() === 1)
  await eventually('all is committed', async () => {
    const [{ partitions }] = await admin.fetchOffsets({ groupId: 'team', topics: ['work'] })
    return partitions.every(({ offset, metadata }) => offset === '50' && metadata === 'read')
  })
  await all.pop().disconnect()
}

// Abort a transaction and commit another one with an offset. Only the second record is visible.
async function transactions () {
  await admin.createTopics({ topics: [{ topic: 'exact' }] })
  const producer = kafka.producer({ transactionalId: 'kafkajs', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const first = await producer.transaction()
  await first.send({ topic: 'exact', messages: [{ value: 'aborted' }] })
  await first.abort()
  const second = await producer.transaction()
  await second.send({ topic: 'exact', messages: [{ value: 'committed' }] })
  await second.sendOffsets({ consumerGroupId: 'exact', topics: [{ topic: 'work', partitions: [{ partition: 0, offset: '11' }] }] })
  await second.commit()
  await producer.disconnect()
  const [{ value }] = await read('exact', 1)
  check(value.toString() === 'committed', 'an aborted record is not read')
  const [{ partitions }] = await admin.fetchOffsets({ groupId: 'exact', topics: ['work'] })
  check(partitions.find(({ partition }) => partition === 0).offset === '11', 'offsets are committed with a transaction')
}

async function groupsAndTopicsGo () {
  const { groups } = await admin.listGroups()
  check(groups.some(({ groupId }) => groupId === 'team'), 'groups are listed')
  await admin.setOffsets({ groupId: 'team', topic: 'work', partitions: [{ partition: 0, offset: '7' }] })
  const [{ partitions }] = await admin.fetchOffsets({ groupId: 'team', topics: ['work'] })
  check(partitions.find(({ partition }) => partition === 0).offset === '7', 'offsets are moved')
  await admin.deleteGroups(['team'])
  await admin.deleteTopicRecords({ topic: 'work', partitions: [{ partition: 0, offset: '3' }] })
  await admin.deleteTopics({ topics: ['odd'] })
}

await topics()
await everyCodec()
await seekAndTimes()
await manyPartitionsAndOnePaused()
await members()
await transactions()
await groupsAndTopicsGo()
await admin.disconnect()
console.log('done')
