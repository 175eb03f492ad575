#!/usr/bin/env node
// Writes records to a topic of Ister and reads them back in a consumer group: one member reads half of them and
// commits, and the next goes on there. Each record must be read once, in the order of its key.

import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'

import { type BaseOptions, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

const RECORDS = 1000
const KEYS = 8
const PATIENCE_MS = 30_000

/** The values that are not read yet, by key, oldest first. */
type Unread = Map<string, string[]>

function parseCommandLine(): { topic: string; connection: BaseOptions } {
  const { values } = parseArgs({
    options: {
      'broker-addr': { type: 'string', default: '127.0.0.1:6650' },
      topic: { type: 'string', default: 'orders' },
      'ca-file': { type: 'string' },
      'certificate-file': { type: 'string' },
      user: { type: 'string' },
      'password-file': { type: 'string' },
    },
  })
  // The default of three retries, a second apart, can run out during a change of leader.
  const connection: BaseOptions = {
    clientId: 'ister-example',
    bootstrapBrokers: values['broker-addr'].split(','),
    retries: 20,
    retryDelay: 250,
  }
  const readFile = (path?: string) => (path === undefined ? undefined : readFileSync(path, 'utf8'))
  const [ca, certificate] = [readFile(values['ca-file']), readFile(values['certificate-file'])]
  if (ca !== undefined || certificate !== undefined) {
    connection.tls = { ca, cert: certificate, key: certificate }
  }
  const password = readFile(values['password-file'])?.trim()
  if ((values.user === undefined) !== (password === undefined)) {
    throw new Error('give both --user and --password-file, or neither')
  }
  if (values.user !== undefined) {
    connection.sasl = { mechanism: 'SCRAM-SHA-512', username: values.user, password }
  }
  return { topic: values.topic, connection }
}

async function write(connection: BaseOptions, topic: string, run: string): Promise<Unread> {
  const messages = Array.from({ length: RECORDS }, (_, i) => ({ topic, key: `${run}-${i % KEYS}`, value: `${i}` }))
  // Idempotence is off by default. It implies acks=all, and makes retries safe.
  const producer = new Producer({ ...connection, idempotent: true, serializers: stringSerializers })
  try {
    await producer.send({ messages })
  } finally {
    await producer.close()
  }
  const unread: Unread = new Map()
  for (const { key, value } of messages) {
    unread.set(key, [...(unread.get(key) ?? []), value])
  }
  return unread
}

/** Joins the group, takes `count` records out of `unread`, commits and leaves. */
async function read(connection: BaseOptions, topic: string, groupId: string, count: number, unread: Unread) {
  const consumer = new Consumer({ ...connection, groupId, maxWaitTime: 200, deserializers: stringDeserializers })
  try {
    // Without mode: 'committed' a member starts at the end, whatever the group has committed.
    const options = { autocommit: false, mode: 'committed', fallbackMode: 'earliest' } as const
    const stream = await consumer.consume({ ...options, topics: [topic] })
    setTimeout(() => stream.destroy(new Error(`${count} records were not read`)), PATIENCE_MS).unref()
    const commits = new Map<number, () => void | Promise<void>>()
    for await (const message of stream) {
      const values = unread.get(message.key)
      if (values === undefined) {
        continue // Somebody else wrote it.
      }
      if (values.shift() !== message.value) {
        throw new Error(`partition ${message.partition}, offset ${message.offset}: not the next record of its key`)
      }
      commits.set(message.partition, () => message.commit())
      if (--count === 0) {
        // Committing after the work is done gives at-least-once.
        await Promise.all([...commits.values()].map(async (commit) => commit()))
        return
      }
    }
    throw new Error(`the stream ended, and ${count} records were not read`)
  } finally {
    await consumer.close(true)
  }
}

/** The library reports the cause of a failure in nested errors. */
function explain(error: unknown): string {
  if (!(error instanceof Error)) {
    return String(error)
  }
  const cause: unknown = error instanceof AggregateError ? error.errors.at(-1) : error.cause
  return cause === undefined ? error.message : `${error.message} ${explain(cause)}`
}

try {
  const { topic, connection } = parseCommandLine()
  const run = `node-${randomUUID()}`
  const unread = await write(connection, topic, run)
  await read(connection, topic, run, RECORDS / 2, unread)
  await read(connection, topic, run, RECORDS / 2, unread)
  console.log(`${RECORDS} records written and read back by two members of a group, identical`)
} catch (error) {
  console.error(explain(error))
  process.exitCode = 1
}
