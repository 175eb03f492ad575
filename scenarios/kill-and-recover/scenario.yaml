# yaml-language-server: $schema=../schema/scenario.v1.json
# Kills brokers under load, again and again, and proves that every acknowledged
# record is there exactly once and in order.
apiVersion: scenario/v1
id: kill-and-recover
title: Kill brokers under load and lose nothing
description: >-
  Three brokers with reliable topics under steady load from an idempotent producer. In each round one broker (a topic's
  leader, the controller, or another one, as the seed picks) is killed with SIGKILL and started again on its data; the
  round ends when everything is in sync.
risk: destructive
setups: [process, container, netns, kubernetes]
deadline: 30m
cluster: {brokers: 3}

params:
  rounds: {type: int, default: 3, min: 1, max: 1000, doc: "kills"}
  topics: {type: int, default: 4, min: 1, max: 200, doc: "reliable topics under load"}
  partitions: {type: int, default: 2, min: 1, max: 50, doc: "partitions of each topic"}
  rate: {type: int, default: 50, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 10000, doc: "bound on the worst unavailability, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/chaos-, count: "${params.topics}", partitions: "${params.partitions}", dispatch: reliable}
  - id: load
    title: Start the load
    use: load.start
    with: {id: chaos, topics: "${topics.kafka_names}", rate: "${params.rate}"}
  - {id: warm, title: See a baseline, use: load.wait, with: {load: "${load.id}", acked: "${params.topics * params.rate}"}}

aspects:
  - id: kill
    title: Every acknowledged record survives every kill
    steps:
      - id: kills
        title: Kill and restart brokers
        use: chaos.kill
        otherwise: "see the table below"
        with: {load: "${load.id}", topic: "${topics.name}", rounds: "${params.rounds}"}
        timeout: 25m
      - {id: stop, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
      - {id: status, title: Read the status, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 20s}, otherwise: "is a broker fenced? its log says what it waits for"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the first kill, metric: verify.baseline_records, op: ">=", value: "${params.rate}"}
      - {id: in_flight, title: "sends that overlapped a round, at the least", metric: kills.least_in_flight, op: ">=", value: 1}
    criteria:
      - {id: rounds, title: rounds after which everything was in sync again, metric: kills.rounds, op: "==", value: "${params.rounds}", detail: "killed: leader ${kills.leader}, controller ${kills.controller}, follower ${kills.follower} times"}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.unknown} of unknown outcome, ${verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, metric: verify.duplicates, op: "==", value: 0}
      - {id: repeats, title: records that the client sent twice, metric: verify.client_duplicates, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: verify.order_breaks, op: "==", value: 0}
      - {id: observers, title: observers that disagree, metric: verify.disagreements + verify.delivery_errors, op: "==", value: 0}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "worst unavailability, ms", metric: kills.worst_unavailability_ms, op: "<", value: "${params.gap_max}", detail: "${kills.worst_round}; recovery at worst ${kills.worst_recovery_ms} ms"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
