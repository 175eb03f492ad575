//! Writes records to a topic of Ister and reads them back in a consumer group: one member reads half of them and
//! commits, and the next goes on there. Each record must be read once, at the offset that was acknowledged.

use std::collections::HashMap;
use std::error::Error;
use std::process::ExitCode;
use std::sync::mpsc::{channel, Sender};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message};

const USAGE: &str = "usage: ister-rust-example TOPIC [SETTING=VALUE...], with librdkafka's settings; \
                     the default is bootstrap.servers=127.0.0.1:6650";
const RECORDS: usize = 1000;
const PATIENCE: Duration = Duration::from_secs(30);

/// A partition and an offset in it.
type Position = (i32, i64);
type Records = HashMap<Position, Vec<u8>>;

/// Passes delivery reports on. `send` only queues a record, so a program that ignores them never sees a failure.
struct Reports(Sender<KafkaResult<(Position, Vec<u8>)>>);

impl ClientContext for Reports {}

impl ProducerContext for Reports {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, _: ()) {
        let report = match result {
            Ok(m) => Ok(((m.partition(), m.offset()), m.payload().unwrap_or_default().to_vec())),
            Err((error, _)) => Err(error.clone()),
        };
        // The receiver is gone only after an earlier record has failed.
        let _ = self.0.send(report);
    }
}

fn write(config: &ClientConfig, topic: &str, run: &str) -> KafkaResult<Records> {
    let (sender, reports) = channel();
    let mut config = config.clone();
    // Idempotence is off by default. It implies acks=all, and makes retries safe.
    config.set("enable.idempotence", "true");
    if config.get("message.timeout.ms").is_none() {
        config.set("message.timeout.ms", PATIENCE.as_millis().to_string());
    }
    let producer: BaseProducer<Reports> = config.create_with_context(Reports(sender))?;
    for i in 0..RECORDS {
        let (key, value) = (format!("key-{}", i % 8), format!("{run} {i}"));
        let record = BaseRecord::to(topic).key(&key).payload(&value);
        producer.send(record).map_err(|(error, _)| error)?;
    }
    // Each record has its report by message.timeout.ms, so this ends.
    while producer.in_flight_count() > 0 {
        producer.poll(Duration::from_millis(10));
    }
    reports.try_iter().collect()
}

/// Joins the group, takes `count` records of this run out of `unread`, commits and leaves.
fn read(
    config: &ClientConfig,
    topic: &str,
    run: &str,
    count: usize,
    unread: &mut Records,
) -> Result<(), Box<dyn Error>> {
    let consumer: BaseConsumer = config
        .clone()
        .set("group.id", run)
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .create()?;
    consumer.subscribe(&[topic])?;
    let (left, deadline) = (unread.len() - count, Instant::now() + PATIENCE);
    while unread.len() > left {
        let message = match consumer.poll(Duration::from_millis(100)) {
            _ if Instant::now() > deadline => return Err(format!("{} records were not read", unread.len()).into()),
            None => continue,
            // The library goes on by itself after most errors, such as a broker that is away.
            Some(Err(error @ KafkaError::MessageConsumption(_))) => {
                eprintln!("read: {error}");
                continue;
            }
            Some(message) => message?,
        };
        let (position, value) = ((message.partition(), message.offset()), message.payload().unwrap_or_default());
        if value.starts_with(run.as_bytes()) && unread.remove(&position).as_deref() != Some(value) {
            return Err(format!("partition and offset {position:?}: read twice, or not what was written").into());
        }
    }
    // Committing after the work is done gives at-least-once.
    Ok(consumer.commit_consumer_state(CommitMode::Sync)?)
}

fn round_trip(config: &ClientConfig, topic: &str) -> Result<(), Box<dyn Error>> {
    let run = format!("rust-{}", SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos());
    let mut unread = write(config, topic, &run).map_err(|error| format!("write to {topic}: {error}"))?;
    if unread.len() != RECORDS {
        return Err(format!("{RECORDS} records were acknowledged at {} offsets", unread.len()).into());
    }
    read(config, topic, &run, RECORDS / 2, &mut unread)?;
    read(config, topic, &run, unread.len(), &mut unread)
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let settings: Option<Vec<_>> = arguments.iter().skip(1).map(|word| word.split_once('=')).collect();
    let topic = arguments.first().filter(|word| !word.starts_with('-') && !word.contains('='));
    let (Some(topic), Some(settings)) = (topic, settings) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", "127.0.0.1:6650");
    for (name, value) in settings {
        config.set(name, value);
    }
    if let Err(error) = round_trip(&config, topic) {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    println!("{RECORDS} records written and read back by two members of a group, identical");
    ExitCode::SUCCESS
}
