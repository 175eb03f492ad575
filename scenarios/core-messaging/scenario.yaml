# yaml-language-server: $schema=../schema/scenario.v1.json
# What every Kafka client relies on: order, offsets, bytes, sizes, names, and what
# becomes of repeats and of topics that are deleted.
apiVersion: scenario/v1
id: core-messaging
title: Write and read records in every way a Kafka client does
description: >-
  Records of every shape, size and compression are written to many topics and read back to the byte, through brokers that
  do not lead; offsets are contiguous and found by time and epoch; a repeat of a numbered batch is no second record; what
  is too large is refused whole; a topic that is created again holds nothing of the old one.
risk: additive
setups: [process, container, compose, kubernetes, attach]
deadline: 4m
cluster: {brokers: 3}

params:
  records: {type: int, default: 600, min: 24, max: 1000000, doc: "records of the topic with partitions"}
  partitions: {type: int, default: 6, min: 1, max: 100, doc: "its partitions"}
  topics: {type: int, default: 40, min: 2, max: 1000, doc: "small topics of the aspect names"}
  batch_max: {type: int, default: 1048588, min: 2000, max: 33554432, doc: "max.message.bytes of the topics: the largest batch in bytes"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}

aspects:
  - id: partitions
    title: Records of a key stay in order, and offsets have no gap
    steps:
      - {id: spread, title: Create a topic with partitions, use: topic.create, with: {name: "/default/${run.id}-spread", partitions: "${params.partitions}"}}
      - {id: late, title: Write the first records, use: message.produce, with: {stream: spread, topics: "${spread.kafka_names}", count: 24, keys: 24}}
      - {id: from_start, title: A reader takes some from the beginning, use: message.consume, with: {stream: spread, reader: all, max: 10}}
      - {id: from_end, title: A reader begins at the end, use: message.consume, with: {stream: spread, reader: new, from: latest}}
      - {id: keyed, title: Write records with keys, use: message.produce, with: {stream: spread, topics: "${spread.kafka_names}", count: "${params.records}", keys: 24}}
      - {id: rest, title: The first reader comes back and takes the rest, use: message.consume, with: {stream: spread, reader: all}}
      - {id: only_new, title: The other takes what is new, use: message.consume, with: {stream: spread, reader: new}}
      - {id: ends, title: Ask where the partitions end, use: offsets.list, with: {topic: "${spread.kafka_name}"}}
      - {id: told, title: Ask each broker for the topic, use: metadata.compare, with: {topics: "${spread.kafka_names}"}, until: {path: agree, op: "==", value: true, within: 10s}}
      - {id: judged, title: "Read it, told of the last broker only, and judge", use: message.compare, with: {stream: spread, via: "${cluster.last}"}}
    guards:
      - {id: resumed, title: the reader came back, metric: rest.resumed, op: "==", value: true}
      - {id: several, title: partitions that took records, metric: keyed.partitions, op: ">=", value: 1}
    criteria:
      - {id: acked, title: records acknowledged, metric: late.acked + keyed.acked, op: "==", value: "${params.records + 24}", detail: "${keyed.error}"}
      - {id: ends, title: sum of the log end offsets, metric: ends.sum, op: "==", value: "${params.records + 24}"}
      - {id: earliest, title: "records of the reader from the beginning, over both its lives", metric: from_start.received + rest.received, op: "==", value: "${params.records + 24}"}
      - {id: latest, title: new records given to it, metric: only_new.received, op: "==", value: "${params.records}"}
      - {id: metadata, title: different answers about the topic, metric: told.views, op: "==", value: 1, detail: "${told.difference}"}
      - {id: gaps, title: gaps in the offsets, metric: judged.offset_gaps, op: "==", value: 0, detail: "${judged.offsets}"}
      - {id: order, title: "breaks of order (key, producer, time)", metric: judged.order_breaks, op: "==", value: 0}
      - {id: nothing_old, title: old records given to the reader from the end, metric: from_end.received, op: "==", value: 0}
      - {id: all, title: violations of any kind in it, metric: judged.violations, op: "==", value: 0, detail: "${judged.first_violation}"}

  - id: offsets
    title: Offsets are found by time and by leader epoch
    steps:
      - {id: timed, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-timed"}}
      - {id: dated, title: "Write 100 records, a second apart", use: message.produce, with: {stream: timed, topics: "${timed.kafka_names}", count: 100, first_ms: 1700000000000, step: 1s}}
      - {id: earliest, title: Ask for the first offset, use: offsets.list, with: {topic: "${timed.kafka_name}", at: earliest}}
      - {id: latest, title: Ask for the end, use: offsets.list, with: {topic: "${timed.kafka_name}", at: latest}}
      - {id: at_begin, title: Ask for the time of the first record, use: offsets.list, with: {topic: "${timed.kafka_name}", at: timestamp, time_ms: 1700000000000}}
      - {id: between, title: Ask for a time between two records, use: offsets.list, with: {topic: "${timed.kafka_name}", at: timestamp, time_ms: 1700000049001}}
      - {id: beyond, title: Ask for a time after the last, use: offsets.list, with: {topic: "${timed.kafka_name}", at: timestamp, time_ms: 1700000099001}}
      - {id: newest, title: Ask for the record with the largest time, use: offsets.list, with: {topic: "${timed.kafka_name}", at: max_timestamp}}
      - {id: where, title: See the leader epoch, use: topic.describe, with: {name: "${timed.name}"}}
      - {id: epoch, title: Ask where that epoch ends, use: offsets.epoch, with: {topic: "${timed.kafka_name}", epoch: "${where.epoch}"}}
      - {id: future, title: Ask where an epoch ends that is not yet, use: offsets.epoch, with: {topic: "${timed.kafka_name}", epoch: "${where.epoch + 7}"}}
      - {id: timed_read, title: Read the topic and judge, use: message.compare, with: {stream: timed}}
    guards:
      - {id: written, title: records were written, metric: dated.acked, op: "==", value: 100}
    criteria:
      - {id: latest, title: log end offset, metric: "latest.offsets[0]", op: "==", value: 100}
      - {id: epoch_end, title: end of the leader epoch, metric: epoch.end_offset, op: "==", value: 100, detail: "epoch ${epoch.epoch}, ${epoch.error}"}
      - {id: between, title: offset at a time between records 49 and 50, metric: "between.offsets[0]", op: "==", value: 50}
      - {id: between_time, title: time of that record, metric: "between.times_ms[0]", op: "==", value: 1700000050000}
      - {id: beyond, title: offset at a time after the last, metric: "beyond.offsets[0]", op: "==", value: -1}
      - {id: epoch_future, title: end of an epoch that is not yet, metric: future.end_offset, op: "==", value: -1}
      - {id: newest, title: offset of the record with the largest time, metric: "newest.offsets[0]", op: "==", value: 99}
      - {id: earliest, title: first offset, metric: "earliest.offsets[0]", op: "==", value: 0}
      - {id: at_begin, title: offset at the time of the first record, metric: "at_begin.offsets[0]", op: "==", value: 0}
      - {id: all, title: "violations of any kind, times included", metric: timed_read.violations, op: "==", value: 0, detail: "${timed_read.first_violation}"}

  - id: codecs
    title: Compressed batches are stored as they came and read to the byte
    steps:
      - {id: packed, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-packed", partitions: 2}}
      - {id: compressed, title: Write records with each codec, use: message.produce, with: {stream: packed, topics: "${packed.kafka_names}", count: 200, size: 2000, codecs: [none, gzip, snappy, lz4, zstd], headers: 2}}
      - {id: unpacked, title: Read them and judge, use: message.compare, with: {stream: packed}}
    guards:
      - {id: batches, title: "codecs of the batches in the log", metric: unpacked.codec_count, op: "==", value: 5}
    criteria:
      - {id: acked, title: records acknowledged, metric: compressed.acked, op: "==", value: 1000, detail: "${compressed.error}"}
      - {id: codecs, title: "codecs of the batches in the log", metric: unpacked.codec_count, op: "==", value: 5}
      - {id: bytes, title: "records that differ by a byte, a header or their time", metric: unpacked.phantom_or_corrupt, op: "==", value: 0}
      - {id: all, title: violations of any kind among them, metric: unpacked.violations, op: "==", value: 0, detail: "${unpacked.first_violation}"}

  - id: records
    title: Records of every shape and size, and one that is too large
    steps:
      - {id: shaped, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-shaped", partitions: 3}}
      - {id: mixed, title: "Write records without key, value or headers, and with empty ones", use: message.produce, with: {stream: shaped, topics: "${shaped.kafka_names}", count: 210, shape: mixed, keys: 6, headers: 1}}
      - {id: shapes, title: Read them and judge, use: message.compare, with: {stream: shaped}}
      - {id: sized, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-sized"}}
      - {id: largest, title: Write a record that fills the largest batch, use: message.produce, with: {stream: sized, topics: "${sized.kafka_names}", count: 1, fill_batch: "${params.batch_max}", once: true}}
      - {id: end_before, title: Note where the log ends, use: offsets.list, with: {topic: "${sized.kafka_name}"}}
      - {id: too_large, title: Write one that is a byte larger, use: message.produce, with: {stream: sized, topics: "${sized.kafka_names}", count: 1, fill_batch: "${params.batch_max + 1}", once: true}, otherwise: "must be refused with MESSAGE_TOO_LARGE"}
      - {id: end_after, title: See where the log ends, use: offsets.list, with: {topic: "${sized.kafka_name}"}}
      - {id: after, title: Write on, use: message.produce, with: {stream: sized, topics: "${sized.kafka_names}", count: 10}}
      - {id: sizes, title: Read them and judge, use: message.compare, with: {stream: sized}}
    guards:
      - {id: null_keys, title: records without a key, metric: shapes.null_keys, op: ">=", value: 1}
      - {id: null_values, title: records without a value, metric: shapes.null_values, op: ">=", value: 1}
      - {id: empty_values, title: records with an empty value, metric: shapes.empty_values, op: ">=", value: 1}
    criteria:
      - {id: acked, title: records acknowledged, metric: mixed.acked, op: "==", value: 210, detail: "${mixed.error}"}
      - {id: largest, title: the largest record was acknowledged, metric: largest.acked, op: "==", value: 1, detail: "${largest.error}"}
      - {id: refused, title: the larger one was refused, metric: too_large.refused, op: "==", value: 1}
      - {id: reason, title: with the reason, metric: too_large.error, op: "==", value: MESSAGE_TOO_LARGE}
      - {id: whole, title: nothing of it was written, metric: end_after.sum, op: "==", value: "${end_before.sum}"}
      - {id: goes_on, title: records acknowledged after it, metric: after.acked, op: "==", value: 10}
      - {id: shapes, title: "records that differ by a byte, a header, or absent for empty", metric: shapes.phantom_or_corrupt, op: "==", value: 0, detail: "${shapes.null_keys} without key, ${shapes.null_values} without value, ${shapes.empty_values} empty"}
      - {id: all, title: violations of any kind in both topics, metric: shapes.violations + sizes.violations, op: "==", value: 0, detail: "${shapes.first_violation}; ${sizes.first_violation}"}

  - id: names
    title: Many small topics, and namespaces
    steps:
      - {id: many, title: Create many topics, use: topic.create, with: {name: "/default/${run.id}-many-", count: "${params.topics}"}}
      - {id: space, title: Create a namespace, use: namespace.create, with: {name: "${run.id}-payments"}}
      - {id: spaced, title: Create a topic in it, use: topic.create, with: {name: "/${run.id}-payments/orders"}}
      - {id: few, title: Write a few records to each of the many, use: message.produce, with: {stream: many, topics: "${many.kafka_names}", count: 10}}
      - {id: named, title: Write to the one in the namespace, use: message.produce, with: {stream: spaced, topics: ["${run.id}-payments.orders"], count: 20}}
      - {id: views, title: Ask each broker for all topics, use: metadata.compare, until: {path: agree, op: "==", value: true, within: 10s}}
      - {id: many_read, title: Read the many and judge, use: message.compare, with: {stream: many}}
      - {id: named_read, title: Read the one and judge, use: message.compare, with: {stream: spaced}}
    guards:
      - {id: many, title: topics created, metric: many.count, op: ">=", value: 2}
    criteria:
      - {id: few, title: "records acknowledged, on the many and under that name", metric: few.acked + named.acked, op: "==", value: "${params.topics * 10 + 20}", detail: "${few.error}, ${named.error}"}
      - {id: kafka_name, title: what Kafka clients call the topic in the namespace, metric: spaced.kafka_name, op: "==", value: "${run.id}-payments.orders"}
      - {id: listed, title: Kafka clients see it, metric: views.names, op: contains, value: "${run.id}-payments.orders"}
      - {id: views, title: different answers about all topics, metric: views.views, op: "==", value: 1, detail: "${views.difference}"}
      - {id: leaders, title: partitions without a leader, metric: views.leaderless, op: "==", value: 0, timed: true}
      - {id: all, title: violations of any kind in all of them, metric: many_read.violations + named_read.violations, op: "==", value: 0, detail: "${many_read.first_violation}; ${named_read.first_violation}"}

  - id: retries
    title: A repeat of a numbered batch is no second record
    steps:
      - {id: numbered, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-numbered"}}
      - {id: repeated, title: "Write batches, then the last ones again, then wrong ones", use: message.repeat, with: {topic: "${numbered.kafka_name}", batches: 12, records: 4}}
      - {id: numbered_end, title: Ask where the log ends, use: offsets.list, with: {topic: "${numbered.kafka_name}"}}
    guards:
      - {id: written, title: records in the first batches, metric: repeated.written, op: "==", value: 48}
    criteria:
      - {id: same, title: repeats were acknowledged at their first offsets, metric: repeated.same_offset, op: "==", value: true}
      - {id: gap, title: answer to a number that leaves a gap, metric: repeated.gap_error, op: "==", value: OUT_OF_ORDER_SEQUENCE_NUMBER}
      - {id: old, title: answer to a batch from long before, metric: repeated.old_error, op: "==", value: OUT_OF_ORDER_SEQUENCE_NUMBER}
      - {id: epoch, title: answer to an older producer epoch, metric: repeated.epoch_error, op: "==", value: INVALID_PRODUCER_EPOCH}
      - {id: once, title: records in the log, metric: numbered_end.sum, op: "==", value: 48}

  - id: while-written
    title: A reader that follows sees every record once
    steps:
      - {id: flow, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-flow", partitions: 3}}
      - {id: flowing, title: "Write at a steady rate, and let a reader follow", use: load.start, with: {id: flow, topics: "${flow.kafka_names}", rate: 400, messages: 1000, keys: 16}}
      - {id: flowed, title: Wait for every acknowledgement, use: load.wait, with: {load: "${flowing.id}"}}
      - {id: ended, title: Stop, use: load.stop, with: {load: "${flowing.id}"}}
      - {id: followed, title: Read everything and judge, use: load.verify, with: {load: "${flowing.id}"}}
    guards:
      - {id: flowed, title: records acknowledged, metric: flowed.acked, op: "==", value: 1000}
    criteria:
      - {id: received, title: records received by the reader that follows, metric: followed.received, op: "==", value: 1000}
      - {id: delivery, title: "skips, repeats and losses at it", metric: followed.delivery_errors + followed.disagreements, op: "==", value: 0}
      - {id: all, title: violations of any kind in the history, metric: followed.violations, op: "==", value: 0, detail: "${followed.first_violation}"}

  - id: recreate
    title: A topic that is created again holds nothing of the old one
    steps:
      - {id: old, title: Create a topic, use: topic.create, with: {name: "/default/${run.id}-again", partitions: 2}}
      - {id: old_written, title: Write records, use: message.produce, with: {stream: old, topics: "${old.kafka_names}", count: 100}}
      - {id: old_id, title: Note its id, use: metadata.compare, with: {topics: "${old.kafka_names}"}, until: {path: agree, op: "==", value: true, within: 10s}}
      - {id: deleted, title: Delete it, use: topic.delete, with: {name: "${old.name}"}}
      - {id: missing, title: See that each broker misses it, use: metadata.compare, with: {topics: "${old.kafka_names}"}, until: {path: agree, op: "==", value: true, within: 10s}}
      - {id: refused, title: Write to it, use: message.produce, with: {stream: gone, topics: "${old.kafka_names}", count: 1, once: true}, otherwise: "must be refused with UNKNOWN_TOPIC_OR_PARTITION"}
      - {id: new, title: Create it again, use: topic.create, with: {name: "${old.name}", partitions: 2}}
      - {id: new_id, title: Note its id, use: metadata.compare, with: {topics: "${new.kafka_names}"}, until: {path: agree, op: "==", value: true, within: 10s}}
      - {id: empty, title: Ask where it ends, use: offsets.list, with: {topic: "${new.kafka_name}"}}
      - {id: new_written, title: Write records, use: message.produce, with: {stream: new, topics: "${new.kafka_names}", count: 50}}
      - {id: new_read, title: Read it and judge, use: message.compare, with: {stream: new}}
    guards:
      - {id: was_full, title: records in the old one, metric: old_written.acked, op: "==", value: 100}
    criteria:
      - {id: missing, title: each broker says that it is not there, metric: "missing.errors", op: contains, value: "${old.kafka_name}: UNKNOWN_TOPIC_OR_PARTITION", detail: "${missing.difference}"}
      - {id: id, title: id of the new topic, metric: "new_id.ids[0]", op: "!=", value: "${old_id.ids[0]}"}
      - {id: in_log, title: records in it, metric: new_read.in_log, op: "==", value: 50}
      - {id: refused, title: records acknowledged meanwhile, metric: refused.acked, op: "==", value: 0, detail: "${refused.error}"}
      - {id: empty, title: sum of its log end offsets, metric: empty.sum, op: "==", value: 0}
      - {id: all, title: "violations of any kind, old records among them", metric: new_read.violations, op: "==", value: 0, detail: "${new_read.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}

always: # what an attached cluster keeps otherwise
  - {id: clean_spread, title: "Delete what is left: spread", use: topic.delete, with: {name: "/default/${run.id}-spread", missing_ok: true}}
  - {id: clean_timed, title: "Delete what is left: timed", use: topic.delete, with: {name: "/default/${run.id}-timed", missing_ok: true}}
  - {id: clean_packed, title: "Delete what is left: packed", use: topic.delete, with: {name: "/default/${run.id}-packed", missing_ok: true}}
  - {id: clean_shaped, title: "Delete what is left: shaped", use: topic.delete, with: {name: "/default/${run.id}-shaped", missing_ok: true}}
  - {id: clean_sized, title: "Delete what is left: sized", use: topic.delete, with: {name: "/default/${run.id}-sized", missing_ok: true}}
  - {id: clean_many, title: "Delete what is left: many", use: topic.delete, with: {name: "/default/${run.id}-many-", count: "${params.topics}", missing_ok: true}}
  - {id: clean_orders, title: "Delete what is left: orders", use: topic.delete, with: {name: "/${run.id}-payments/orders", missing_ok: true}}
  - {id: clean_payments, title: Delete the namespace, use: namespace.delete, with: {name: "${run.id}-payments", missing_ok: true}}
  - {id: clean_numbered, title: "Delete what is left: numbered", use: topic.delete, with: {name: "/default/${run.id}-numbered", missing_ok: true}}
  - {id: clean_flow, title: "Delete what is left: flow", use: topic.delete, with: {name: "/default/${run.id}-flow", missing_ok: true}}
  - {id: clean_again, title: "Delete what is left: again", use: topic.delete, with: {name: "/default/${run.id}-again", missing_ok: true}}
