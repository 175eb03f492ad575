# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: queue
title: Work through a queue with order per key, by Kafka and over HTTP
description: >-
  Jobs are produced over HTTP. Kafka share consumers and HTTP callers of one group accept, release and reject them, and let locks
  end, while a broker joins and one is killed. Every job is accepted or becomes a dead letter, and none goes out before the
  earlier ones of its key are finished.
risk: destructive
setups: [process]
deadline: 5m
cluster: {brokers: 3}

params:
  rate: {type: int, default: 200, min: 100, max: 2000, doc: "jobs per second"}
  ordered: {type: bool, default: true, doc: "false switches order per key off, and the run must fail"}

setup:
  - {id: ports, title: Switch the HTTP port on, use: cluster.gateways, with: {http: true}}
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - {id: topic, title: Create the topic, use: topic.create, with: {name: /default/jobs, partitions: 6, dispatch: reliable}}
  - id: load
    title: Produce over HTTP
    use: load.start
    with: {id: jobs, topics: "${topic.kafka_names}", protocol: http, rate: "${params.rate}", keys: "${params.rate}"}
  - {id: workers, title: Start the workers, use: queue.start, with: {load: "${load.id}", members: 3, ordered: "${params.ordered}"}}
  - {id: warm, title: See a baseline, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 3}"}}

aspects:
  - id: joined
    title: A broker joins
    steps:
      - {id: fourth, title: Start a fourth broker, use: broker.start}
      - {id: added, title: Admit it, use: cluster.add_node, with: {address: "${fourth.admin}"}}
      - {id: promoted, title: Promote it, use: cluster.promote, with: {node_id: "${added.node_id}"}}
      - {id: activated, title: Activate it, use: broker.activate, with: {node_id: "${added.node_id}", reason: more jobs}}
      - {id: rebalanced, title: Have it take its share, use: brokers.rebalance, timeout: 90s}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}
    criteria:
      - {id: moved, title: the rebalance moved replicas, metric: rebalanced.replica_moves, op: ">=", value: 1}

  - id: killed
    title: The group's coordinator is killed
    needs: [joined]
    steps:
      - {id: victim, title: Find the coordinator, use: groups.coordinator, with: {group: "${workers.group}"}}
      - {id: kill, title: Kill it, use: broker.kill, with: {broker: "${victim.broker}"}}
      - {id: on, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 3}"}}
      - {id: back, title: Start it again, use: broker.restart, with: {broker: "${victim.broker}"}}
      - {id: synced, title: Wait until everything is in sync, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: stop, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
      - {id: done, title: Wait until the queue is empty and judge it, use: queue.verify, with: {load: "${load.id}"}, timeout: 90s}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}}
    guards:
      - {id: kafka_released, title: Kafka members released jobs, metric: done.kafka_released, op: ">=", value: 1, detail: "${done.kafka_accepted} accepted, ${done.kafka_rejected} rejected"}
      - {id: http_released, title: HTTP callers released jobs, metric: done.http_released, op: ">=", value: 1, detail: "${done.http_accepted} accepted, ${done.http_rejected} rejected"}
      - {id: kafka_timed_out, title: jobs came again after a Kafka member stalled, metric: done.kafka_timed_out, op: ">=", value: 1}
      - {id: http_timed_out, title: and after an HTTP caller went away, metric: done.http_timed_out, op: ">=", value: 1}
      - {id: exhausted, title: jobs were delivered too often, metric: done.exhausted, op: ">=", value: 1}
      - {id: held_back, title: jobs had to wait for their key, metric: done.held_back, op: ">=", value: 1}
    criteria:
      - {id: order, title: jobs out of their key's order, metric: done.order_errors, op: "==", value: 0, detail: "${done.first_error}"}
      - {id: letters, title: "dead letters missing, changed or too early", metric: done.dead_letter_errors, op: "==", value: 0, detail: "${done.first_error}"}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: readers, title: "jobs never finished, or delivered again after that", metric: verify.delivery_errors, op: "==", value: 0, detail: "${verify.received} deliveries"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
