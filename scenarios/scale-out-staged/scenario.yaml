# yaml-language-server: $schema=../schema/scenario.v1.json
# Brings a broker in by stages, each begun by hand, under load: gates, vote, activation, and
# its share in batches of a few moves. Stops by itself when the broker has its share.
apiVersion: scenario/v1
id: scale-out-staged
title: Bring a broker in by stages, and give it its share a few moves at a time
description: >-
  Three brokers with reliable topics under steady load. A fourth one passes its gates, gets a vote and is activated. It then
  gets its share in batches: each plan is shown first, and exactly that one is started. Every acknowledged record is read back.
risk: disruptive
setups: [process]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 12, min: 4, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/stage-, count: "${params.topics}", dispatch: reliable}
  - id: load
    title: Start the load on all topics
    use: load.start
    with: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}
  - id: warm
    title: Write records, and see a baseline
    use: load.wait
    with: {load: "${load.id}", acked: "${params.topics * params.rate * 2}"}
  - {id: same_before, title: Compare the replicas of every partition, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}}

aspects:
  - id: join
    title: A broker passes its gates and gets its share
    steps:
      - {id: fresh, title: Start a fourth broker that waits to be added, use: broker.start}
      - {id: added, title: Admit it as a learner, use: cluster.add_node, with: {address: "${fresh.admin}"}}
      - id: gates
        title: Wait until it passes its gates
        use: cluster.preflight
        with: {change: join, nodes: ["${added.node_id}"]}
        until: {path: ready, op: "==", value: true, within: 30s}
        otherwise: "each finding names its gate and the next action"
      - {id: promoted, title: Give it a vote, use: cluster.promote, with: {node_id: "${added.node_id}"}, otherwise: "the refusal names the gate"}
      - {id: activated, title: Activate it, use: broker.activate, with: {node_id: "${added.node_id}", reason: scale-out}}
      - {id: first, title: "Plan a batch, and start exactly that", use: cluster.onboard, with: {node_id: "${added.node_id}", max_moves: 2, batches: 1}, otherwise: "STALE_REVISION: plan again"}
      - {id: rest, title: Go on until it has its share, use: cluster.onboard, with: {node_id: "${added.node_id}", max_moves: 5}, otherwise: "`ister admin cluster moves` shows what still moves"}
      - {id: again, title: Ask for one more batch, use: cluster.onboard, with: {node_id: "${added.node_id}", max_moves: 5}}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: upgrade, title: Ask whether the brokers could be restarted, use: cluster.preflight, with: {change: upgrade}, until: {path: ready, op: "==", value: true, within: 30s}}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: rest, settle: 2s}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: in_flight, title: sends were in flight, metric: during.in_flight, op: ">=", value: 1}
      - {id: moved, title: replicas moved, metric: first.moves + rest.moves, op: ">=", value: 3}
    criteria:
      - {id: passed, title: gates that it passed, metric: gates.gates, op: "==", value: 8}
      - {id: bound, title: a plan of an earlier placement is refused, metric: first.stale, op: "==", value: STALE_REVISION}
      - {id: bounded, title: moves of the largest batch, metric: rest.most, op: "<=", value: 5}
      - {id: balanced, title: it has its share, metric: rest.balanced, op: "==", value: true, detail: "${rest.replicas} replicas, ${rest.leaders} leaders"}
      - {id: stops, title: moves after that, metric: again.moves, op: "==", value: 0}
      - {id: voters, title: voters, metric: status.voter_count, op: "==", value: 4}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
