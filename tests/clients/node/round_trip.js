// The kafkajs client of security/test_cluster.py, which describes its environment and output.
'use strict'

const { readFileSync } = require('node:fs')
const { Kafka, logLevel } = require('kafkajs')

const { BOOTSTRAP, CA, METHOD, SECRET, TOPIC: topic } = process.env
const ca = readFileSync(CA)
const sasl = { mechanism: METHOD, username: 'alice', password: SECRET, oauthBearerProvider: async () => ({ value: SECRET }) }
const security = METHOD === 'certificate' ? { ssl: { ca, cert: readFileSync(SECRET), key: readFileSync(SECRET) } } : { ssl: { ca }, sasl }
const kafka = new Kafka({ brokers: BOOTSTRAP.split(','), logLevel: logLevel.ERROR, connectionTimeout: 20000, retry: { retries: 10 }, ...security })

async function main() {
  const messages = [0, 1, 2].map(partition => ({ partition, value: String(partition) }))
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const read = new Set()
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      console.log(`read ${message.value}`)
      if (read.add(partition).size === messages.length) process.exit(0)
    },
  })
}

main()
