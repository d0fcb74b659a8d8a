// Uses every call of @kafkajs/confluent-schema-registry. The argument is the URL of an empty registry.
import assert from 'node:assert/strict'
import library from '@kafkajs/confluent-schema-registry'

const { SchemaRegistry, SchemaType, COMPATIBILITY } = library
const connect = () => new SchemaRegistry({ host: process.argv[2] })
const avro = (name, type) => JSON.stringify({ type: 'record', namespace: 'ward', name, fields: [{ name: 'pulse', type }] })
const schemas = {
  [SchemaType.AVRO]: avro('Vital', 'int'),
  [SchemaType.JSON]: JSON.stringify({ type: 'object', properties: { pulse: { type: 'integer' } } }),
  [SchemaType.PROTOBUF]: 'syntax = "proto3"; package ward; message Vital { int32 pulse = 1; }',
}

for (const [type, schema] of Object.entries(schemas)) {
  const subject = `${type}-value`
  const { id } = await connect().register({ type, schema }, { subject, compatibility: COMPATIBILITY.FULL })
  const reader = connect()
  assert.equal((await reader.decode(await connect().encode(id, { pulse: 72 }))).pulse, 72)
  assert.ok(await reader.getSchema(id))
  assert.equal(await reader.getRegistryId(subject, 1), id)
  assert.equal(await reader.getLatestSchemaId(subject), id)
  assert.equal(await reader.getRegistryIdBySchema(subject, { type, schema }), id)
}

const references = [{ name: 'ward.Vital', subject: 'AVRO-value', version: 1 }]
const stay = { type: SchemaType.AVRO, schema: avro('Stay', 'ward.Vital'), references }
const { id } = await connect().register(stay, { subject: 'stay' })
assert.equal((await connect().decode(await connect().encode(id, { pulse: { pulse: 5 } }))).pulse.pulse, 5)

const changed = { type: SchemaType.AVRO, schema: avro('Vital', 'string') }
await assert.rejects(connect().register(changed, { subject: 'AVRO-value', compatibility: COMPATIBILITY.FULL }), /TYPE_MISMATCH/)
