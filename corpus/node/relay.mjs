// At-least-once on KafkaJS. With the argument "idempotent" it sends a batch's invoices at the same time, through an
// idempotent producer. It exits when it cannot send, and leaves the consumer's errors to KafkaJS.
import console from 'node:console';
import process from 'node:process';
import kafkajs from 'kafkajs';

const { Kafka, logLevel } = kafkajs;
const idempotent = process.argv.includes('idempotent');
const kafka = new Kafka({ brokers: [process.env.KAFKA_BOOTSTRAP_SERVERS], logLevel: logLevel.ERROR });
const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 200 });
const producer = kafka.producer({ idempotent });

function exit(error) {
  console.error(error);
  process.exit(1);
}

const send = (orders) =>
  producer.send({ topic: 'invoices', messages: orders.map(({ key, value }) => ({ key, value })) }).catch(exit);

async function main() {
  await Promise.all([consumer.connect(), producer.connect()]);
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  await consumer.run({
    eachBatch: ({ batch }) =>
      idempotent ? Promise.all(batch.messages.map((order) => send([order]))) : send(batch.messages),
  });
}

main().catch(exit);
