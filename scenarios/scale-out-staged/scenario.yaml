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
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/stage-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: join
    title: A broker passes its gates and gets its share
    steps:
      - {id: fresh, title: Start a fourth broker that waits to be added, broker.start: {}}
      - {id: added, title: Admit it as a learner, cluster.add_node: {address: "${fresh.admin}"}}
      - id: gates
        title: Wait until it passes its gates
        cluster.preflight: {change: join, nodes: ["${added.node_id}"]}
        until: {that: ready == true, within: 30s}
        otherwise: "each finding names its gate and the next action"
      - {id: promoted, title: Give it a vote, cluster.promote: {node_id: "${added.node_id}"}, otherwise: "the refusal names the gate"}
      - {id: activated, title: Activate it, broker.activate: {node_id: "${added.node_id}", reason: scale-out}}
      - {id: first, title: "Plan a batch, and start exactly that", cluster.onboard: {node_id: "${added.node_id}", max_moves: 2, batches: 1}, otherwise: "STALE_REVISION: plan again"}
      - {id: rest, title: Go on until it has its share, cluster.onboard: {node_id: "${added.node_id}", max_moves: 5}, otherwise: "`ister admin cluster moves` shows what still moves"}
      - {id: again, title: Ask for one more batch, cluster.onboard: {node_id: "${added.node_id}", max_moves: 5}}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: upgrade, title: Ask whether the brokers could be restarted, cluster.preflight: {change: upgrade}, until: {that: ready == true, within: 30s}}
      - {id: during, title: Look at the load meanwhile, load.during: {step: rest, settle: 2s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: fresh}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
      - {id: moved, title: replicas moved, that: first.moves + rest.moves >= 3}
    criteria:
      - {id: passed, title: gates that it passed, that: gates.gates == 8}
      - {id: bound, title: a plan of an earlier placement is refused, that: first.stale == "STALE_REVISION"}
      - {id: bounded, title: moves of the largest batch, that: rest.most <= 5}
      - {id: balanced, title: it has its share, that: rest.balanced == true, detail: "${rest.replicas} replicas, ${rest.leaders} leaders"}
      - {id: stops, title: moves after that, that: again.moves == 0}
      - {id: voters, title: voters, that: status.voter_count == 4}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
