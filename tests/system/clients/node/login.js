// Write and read one record with kafkajs over TLS, as a user. Prints the value that was read.
//
// Arguments: address, file with the certificate authority, mechanism, user, password or token, topic.
import { readFileSync } from 'node:fs'
import { Kafka, logLevel } from 'kafkajs'

const [address, authority, mechanism, user, secret, topic] = process.argv.slice(2)
const login = mechanism === 'OAUTHBEARER'
  ? { oauthBearerProvider: async () => ({ value: secret }) }
  : { username: user, password: secret }
const kafka = new Kafka({
  brokers: [address],
  ssl: { ca: [readFileSync(authority)] },
  sasl: { mechanism: mechanism.toLowerCase(), ...login },
  logLevel: logLevel.ERROR
})
const producer = kafka.producer()
await producer.connect()
await producer.send({ topic, messages: [{ value: 'secret' }] })
await producer.disconnect()
const consumer = kafka.consumer({ groupId: topic })
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
const value = await new Promise(resolve => {
  consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) })
})
await consumer.disconnect()
console.log(value)
