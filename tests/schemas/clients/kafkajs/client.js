// Makes calls of kafkajs's registry client. Standard input has the list of calls, each a method's name and its arguments, and standard output
// gets the list of results. Each call has a new client, so that no cache hides what the registry says.
const fs = require('fs')
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')

const toBuffer = (key, value) => (value?.type === 'Buffer' ? Buffer.from(value.data) : value)

async function main() {
  const results = []
  for (const [method, ...args] of JSON.parse(fs.readFileSync(0, 'utf8'), toBuffer)) {
    const client = new SchemaRegistry({ host: process.argv[2] })
    results.push(await client[method](...args).catch(error => ({ error: error.message, status: error.status })))
  }
  console.log(JSON.stringify(results))
}

main()
