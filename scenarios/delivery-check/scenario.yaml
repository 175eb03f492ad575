# yaml-language-server: $schema=../schema/scenario.v1.json
# Judges what the clients of a cluster get while somebody changes it with its own
# tools: any cluster that speaks the Kafka protocol.
apiVersion: scenario/v1
id: delivery-check
title: Judge what clients of any Kafka-protocol cluster get while it is changed
description: >-
  Topics of its own under steady load from an idempotent producer and a reader that follows, on any cluster that speaks
  the Kafka protocol. While records flow a command of yours changes the cluster with its own tools: moves partitions,
  restarts brokers, rolls a version out. Then everything is read and judged, and the topics that the cluster had are
  compared with what they held before.
risk: destructive
setups: [process, container, compose, attach]
deadline: 744h # each step has its own bound, and that of the command is within
cluster: {brokers: 3}

params:
  during: {type: string, default: "", doc: "shell command that changes the cluster while records flow; empty: the cluster is only watched"}
  within: {type: duration, default: 10m, doc: "how long the command may take, at most 720h"}
  watch: {type: duration, default: 5s, doc: "how long records flow on after it"}
  topics: {type: int, default: 4, min: 1, max: 200, doc: "topics under load"}
  partitions: {type: int, default: 3, min: 1, max: 100, doc: "partitions of each; more if that takes a leader to every broker"}
  replication_factor: {type: int, default: 0, min: 0, max: 9, doc: "replicas of each partition; 0: 3, or as many as there are brokers"}
  like: {type: string, default: "", doc: "topics of the cluster, comma-separated: the load is on mirrors of them, which get their partitions, settings, rate and record sizes; they are only read"}
  compare: {type: string, default: "*", doc: "topics of the cluster that are compared before and after, comma-separated, with * for any text; they are only read; empty: none. The offsets of groups in them count too, but for an entry except-group:ID"}
  since: {type: string, default: "", doc: "directory of an earlier run on this cluster: what that saw last of those topics and groups has to be there too"}
  prefix: {type: string, default: delivery-check-, doc: "names of the topics, before the number"}
  rate: {type: int, default: 50, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 10000, doc: "bound on the longest produce gap, consume gap and outage of an existing partition, ms"}
  changes_min: {type: int, default: 1, min: 0, doc: "partitions that the command has to change, or the run is inconclusive; 0 for a change that moves none"}
  fold_every: {type: int, default: 20000, min: 100, doc: "sends after which sound records leave the history once the command runs, which bounds the memory"}

setup:
  - {id: cluster, title: Start or find the cluster, cluster.start: {least: 1}, otherwise: "a topic of the run's names is there: delete it, or choose another prefix"}
  - id: topics
    title: Create the topics
    topic.create: {name: "/default/${params.prefix}", count: "${params.topics}", partitions: "${params.partitions}", replication_factor: "${params.replication_factor}", like: "${params.like}", every_broker: true}
    otherwise: "INVALID_REPLICATION_FACTOR: give replication_factor"
  - {id: sampled, title: Sample the cluster's own topics, partitions.sample: {names: "${params.compare}", since: "${params.since}"}, timeout: 2m}
  - {id: load, title: Start the load, load.start: {id: checked, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: See a baseline, load.wait: {acked: "${load.rate * 2}"}}

aspects:
  - id: delivery
    title: Every acknowledged record is read exactly once and in order
    steps:
      - id: changed
        title: Change the cluster while records flow
        hand.run: {command: "${params.during}", within: "${params.within}", watch: "${params.watch}", topics: "${topics.kafka_names}", keep: true, await: true, fold: "${load.id}", fold_every: "${params.fold_every}"}
        timeout: 721h
        otherwise: "its output is in hand/changed.log of the run's directory"
      - {id: during, title: Look at the load meanwhile, load.during: {step: changed, settle: 2s}}
      - {id: compared, title: Compare the cluster's own topics, partitions.compare: {}, timeout: 10m}
      - {id: after, title: Let the load go on, load.wait: "${load.rate}", otherwise: "the cluster acknowledges nothing any more"}
      - {id: stopped, title: Stop the load, load.stop: {}}
      - {id: listed, title: List the topics, topic.list: {topics: "${topics.kafka_names}"}}
      - {id: verify, title: Read everything and judge the history, load.verify: {stall: 1m}, timeout: 12h, otherwise: "keep the run's directory and the brokers' data: the violation names the record"}
      - {id: rest, title: Look at the load from the change to its end, load.during: {step: changed, settle: 1h}}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= load.rate}
      - {id: in_flight, title: sends were in flight during the change, that: during.in_flight >= 1}
      - {id: flowed, title: records were acknowledged during the change, that: during.acked >= load.rate / topics.count}
      - {id: command, title: the command ended with, that: changed.exit_code == 0, detail: "${changed.said}"}
      - {id: changes, title: "partitions that the command changed (leader, epoch, replicas, in sync)", that: changed.changes + compared.moved >= changed.wanted * params.changes_min, detail: "${changed.change}"}
      - {id: comparable, title: "existing partitions and groups that could not be shown to be the same", that: compared.unknown == 0, detail: "${compared.doubt}"}
      - {id: recovered, title: "existing partitions whose outage was not seen to end", that: compared.still_down == 0, detail: "${compared.availability}"}
    criteria:
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.unknown} of unknown outcome, ${verify.offsets}"}
      - {id: kept, title: "existing partitions that were seen to lose records", that: compared.lost == 0, detail: "${compared.summary}"}
      - {id: available, title: "longest outage seen of an existing partition, ms", that: compared.outage_ms < params.gap_max, detail: "${compared.availability}"}
      - {id: duplicates, title: records twice in a log by the cluster's fault, that: verify.duplicates == 0}
      - {id: repeats, title: records that the client sent twice, that: verify.client_duplicates == 0}
      - {id: order, title: "breaks of order (producer, key, time, epoch)", that: verify.order_breaks == 0}
      - {id: observers, title: observers that disagree, that: verify.disagreements + verify.delivery_errors == 0}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}
      - {id: leaders, title: topics with a leader afterwards, that: listed.with_leader == topics.count, timed: true}
      - {id: gap, title: "longest produce gap during the change, ms", that: during.produce_gap_ms < params.gap_max, detail: "the change was watched for ${during.lasted_ms} ms; p99 before ${verify.baseline_p99_ms} ms; ${topics.reach}"}
      - {id: gap_rest, title: "longest produce gap until the load ended, ms", that: rest.produce_gap_ms < params.gap_max}
      - {id: gap_consume, title: "longest consume gap until the load ended, ms", that: rest.consume_gap_ms < params.gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
