# yaml-language-server: $schema=../schema/scenario.v1.json
# Registers and deletes schemas at all brokers while one joins and the registry's leader is killed.
apiVersion: scenario/v1
id: schema-lifecycle
title: Schemas evolve while a broker joins and one is killed
description: >-
  Three brokers with topics that validate their values. Clients register and delete schemas at all brokers, and a load writes
  each record with the newest schema of its topic. A broker joins, and meanwhile the leader of the registry is killed. Every
  acknowledged schema and record is read back.
risk: destructive
setups: [process]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 3, min: 1, max: 50, doc: "topics that validate their values"}
  rate: {type: int, default: 50, min: 1, max: 1000, doc: "records per second on each topic"}
  schemas: {type: int, default: 20, min: 5, max: 2000, doc: "schemas before the kill, without the broker, and after its return"}
  gap_max: {type: float, default: 10000, doc: "bound on the longest time without a new schema, ms"}

setup:
  - {id: ports, title: Switch the registry's port on, use: cluster.gateways, with: {schema_registry: true}}
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/typed-, count: "${params.topics}", partitions: 2, dispatch: reliable}
  - {id: writers, title: Validate values and begin to register schemas, use: schemas.start, with: {topics: "${topics.kafka_names}"}}
  - {id: load, title: Start the load, use: load.start, with: {id: typed, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: See a baseline, use: load.wait, with: {load: "${load.id}", acked: "${params.topics * params.rate}"}}
  - {id: before, title: Let schemas evolve, use: schemas.wait, with: {more: "${params.schemas}"}}

aspects:
  - id: evolve
    title: No schema and no record is lost, and no id is given twice
    steps:
      - {id: leader, title: Find the leader of the registry, use: broker.pick, with: {role: leader, topic: /default/__ister_schemas}}
      - id: joined
        title: Start a broker with a join token
        use: broker.join
        otherwise: "`curl ADMIN/readyz` of the new broker says what it waits for"
        meanwhile:
          - {id: kill, title: Kill the leader of the registry, use: broker.kill, with: {broker: "${leader.name}"}}
      - {id: without, title: Let schemas evolve without it, use: schemas.wait, with: {more: "${params.schemas}"}}
      - {id: back, title: Start it again, use: broker.restart, with: {broker: "${leader.name}", within: 45s}}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: after, title: Let schemas evolve on four brokers, use: schemas.wait, with: {more: "${params.schemas}"}}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: kill, settle: 1s}}
      - {id: stop, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
      - {id: registry, title: Compare the registry of every broker, use: schemas.verify, otherwise: "keep the data directories"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the kill, metric: verify.baseline_records, op: ">=", value: "${params.rate}"}
      - {id: in_flight, title: sends were in flight at the kill, metric: during.in_flight, op: ">=", value: 1}
      - {id: deletions, title: schemas that were deleted permanently, metric: registry.deleted, op: ">=", value: 1}
    criteria:
      - {id: brokers, title: brokers that answer for the registry, metric: registry.brokers, op: "==", value: 4}
      - {id: schemas_lost, title: acknowledged schemas or deletions lost, metric: registry.missing + registry.undeleted, op: "==", value: 0, detail: "${registry.registered} registered, ${registry.deleted} deleted ${registry.first_fault}"}
      - {id: ids, title: ids given twice, metric: registry.given_twice, op: "==", value: 0}
      - {id: reads, title: stale reads and brokers that differ, metric: registry.stale_reads + registry.differing, op: "==", value: 0}
      - {id: invalid, title: invalid records and incompatible schemas not refused, metric: registry.not_refused, op: "==", value: 0, detail: "${registry.refused} refused"}
      - {id: valid, title: valid records refused, metric: verify.failed, op: "==", value: 0}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: duplicates, title: records twice in a log, metric: verify.duplicates + verify.client_duplicates, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: verify.order_breaks, op: "==", value: 0}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest time without a new schema, ms", metric: registry.worst_wait_ms, op: "<", value: "${params.gap_max}", detail: "${after.unanswered} requests were not answered"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
