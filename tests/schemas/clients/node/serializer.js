// The serializers of Confluent's client for JavaScript. ../../serializers.py describes its input and output.
const fs = require('fs')
const https = require('https')
const readline = require('readline')
const protobuf = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
const confluent = require('@confluentinc/schemaregistry')

const { VALUE } = confluent.SerdeType

function connect(request) {
  return new confluent.SchemaRegistryClient({
    baseURLs: request.urls,
    basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: `${request.user}:${request.password}` },
    createAxiosDefaults: { proxy: false, httpsAgent: new https.Agent({ ca: fs.readFileSync(request.authority) }) },
    retriesWaitMs: 10,
  })
}

// They stand for the code that protoc would generate.
function compiledTypes(request) {
  return protobuf.createFileRegistry(protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(request.descriptors, 'base64')))
}

// The serializers of Avro and JSON derive no references from a value, so applications register such schemas themselves.
async function register(client, { format, topic, schema, imported }) {
  const { name } = imported
  const info = { schemaType: format, schema: imported.schema }
  await client.register(name, info)
  const references = [{ name, subject: name, version: await client.getVersion(name, info) }]
  return client.register(`${topic}-value`, { schemaType: format, schema, references })
}

async function write(client, request) {
  if (request.format === 'PROTOBUF') {
    const registry = compiledTypes(request)
    const message = protobuf.fromJson(registry.getMessage(request.message), request.value)
    return new confluent.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, registry }).serialize(request.topic, message)
  }
  const Serializer = request.format === 'AVRO' ? confluent.AvroSerializer : confluent.JsonSerializer
  const config = { useSchemaId: await register(client, request), validate: true }
  return new Serializer(client, VALUE, config).serialize(request.topic, request.value)
}

async function read(client, request) {
  const readers = { AVRO: confluent.AvroDeserializer, JSON: confluent.JsonDeserializer, PROTOBUF: confluent.ProtobufDeserializer }
  const reader = new readers[request.format](client, VALUE, { validate: true })
  const value = await reader.deserialize(request.topic, Buffer.from(request.data, 'base64'))
  return request.format === 'PROTOBUF' ? protobuf.toJson(reader.fileRegistry.getMessage(value.$typeName), value) : value
}

async function serve(request) {
  const client = connect(request)
  return request.data ? { value: await read(client, request) } : { data: (await write(client, request)).toString('base64') }
}

readline.createInterface({ input: process.stdin }).on('line', async line => {
  console.log(JSON.stringify(await serve(JSON.parse(line)).catch(error => ({ error: error.stack }))))
})
