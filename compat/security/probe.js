// The probe of kafkajs. cases.py describes probes.

const fs = require('fs')
const { setTimeout: sleep } = require('timers/promises')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const PATIENCE_MS = 60_000

function connect(c) {
  const keystore = c.keystore ? fs.readFileSync(c.keystore) : undefined
  const ssl = c.protocol.endsWith('SSL') && { ca: [fs.readFileSync(c.ca)], key: keystore, cert: keystore }
  const secret = c.token ? { oauthBearerProvider: async () => ({ value: c.token }) } : { username: c.user, password: c.password }
  return new Kafka({
    brokers: [c.address],
    ssl,
    sasl: c.mechanism ? { mechanism: c.mechanism.toLowerCase(), ...secret } : undefined,
    connectionTimeout: PATIENCE_MS,
    authenticationTimeout: PATIENCE_MS,
    // The default is longer than a session, so the client would authenticate before each request.
    reauthenticationThreshold: 1000,
    // The client also repeats refused requests. With its default pauses, that takes a minute.
    retry: { retries: 8, maxRetryTime: 1000 },
    logLevel: logLevel.NOTHING,
  })
}

async function write(c) {
  const retry = { retries: c.pause_ms ? 0 : 8 }
  // The broker would refuse an idempotent producer that rounded its id, which exceeds 2^53.
  const plain = { idempotent: c.name.endsWith('.PLAIN') }
  const own = c.transaction ? { transactionalId: c.transaction, idempotent: true, maxInFlightRequests: 1 } : plain
  const producer = connect(c).producer({ createPartitioner: Partitioners.DefaultPartitioner, retry, ...own })
  const batch = { topic: c.topic, messages: Array.from({ length: c.partitions }, (_, partition) => ({ partition, value: c.name })) }
  await producer.connect()
  if (c.transaction) {
    const transaction = await producer.transaction()
    await transaction.send(batch)
    await transaction.commit()
  } else {
    await producer.send(batch)
  }
  if (c.pause_ms) {
    await sleep(c.pause_ms)
    await producer.send(batch)
  }
  await producer.disconnect()
}

async function read(c) {
  let missing = c.partitions * (c.pause_ms ? 2 : 1)
  const consumer = connect(c).consumer({ groupId: c.group, maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topic: c.topic, fromBeginning: true })
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error))
    setTimeout(() => reject(new Error(`${missing} records are missing`)), PATIENCE_MS)
    const eachMessage = async ({ message }) => {
      if (message.value.toString() === c.name && --missing === 0) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
}

async function outcome(c) {
  for (const step of [write, read]) {
    try {
      await step(c)
    } catch (error) {
      return `${step.name}: ${error.name}: ${error.message}`
    }
  }
  return 'ok'
}

const cases = JSON.parse(fs.readFileSync(process.argv[2]))
Promise.all(cases.map(async (c) => [c.name, await outcome(c)])).then((outcomes) => {
  // Clients that have failed are still connected.
  process.stdout.write(JSON.stringify(Object.fromEntries(outcomes)) + '\n', () => process.exit(0))
})
