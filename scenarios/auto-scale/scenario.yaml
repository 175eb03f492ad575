# yaml-language-server: $schema=../schema/scenario.v1.json
# Changes the number of brokers from 3 to 5 and back under load. Nothing else is asked for:
# brokers join, get their share, and leave without another command.
apiVersion: scenario/v1
id: auto-scale
title: Change the number of brokers, and let the cluster do the rest
description: >-
  Three brokers with reliable topics under steady load. Two more are started with a join token: they are admitted, activated
  and given their share by the controller. Then they are decommissioned in one request: drained, taken out of the quorum,
  retired. Every acknowledged record is read back.
risk: destructive
setups: [process, container, compose, kubernetes]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 30, min: 5, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  cv_max: {type: float, default: 0.25, doc: "bound on the coefficient of variation of leaders per broker"}
  large: {type: int, default: 1, min: 0, max: 256, doc: "records of 64 KiB that each topic has before; 16 are 1 MiB"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/auto-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}", large: "${params.large}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * (params.rate * 2 + params.large)}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: grow
    title: Two brokers join by themselves and get their share
    steps:
      - {id: joined, title: Start two brokers with a join token, broker.join: {brokers: 2}, otherwise: "`curl ADMIN/readyz` of the new broker says what it waits for"}
      - id: balance
        title: Wait until they have their share
        brokers.balance:
        otherwise: "`ister admin cluster moves` shows what still moves"
        until: {that: cv < params.cv_max, within: 45s, stable: 3}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: during, title: Look at the load meanwhile, load.during: {step: joined, settle: 3s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: joined}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
    criteria:
      - {id: active, title: active brokers, that: status.active_count == 5, timed: true}
      - {id: voters, title: voters, that: status.voter_count == 3}
      - {id: share, title: leaders of the broker with the fewest, that: balance.min_leaders >= 1, detail: "${balance.vector}"}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max, detail: "the brokers served after ${joined.took_ms} ms"}

  - id: shrink
    title: The two leave again, by one request
    needs: [grow]
    steps:
      - {id: left, title: Decommission both, cluster.decommission: {brokers: "${joined.names}"}, otherwise: "`ister admin cluster decommission ID --dry-run` names what blocks"}
      - {id: status_left, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: topics_left, title: List the topics, topic.list: {prefix: /default/auto-}}
      - {id: during_left, title: Look at the load meanwhile, load.during: {step: left, settle: 2s}}
      - {id: after_left, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify_left, title: Read everything and judge the history, load.verify: {}}
    guards:
      - {id: in_flight, title: sends were in flight while they left, that: during_left.in_flight >= 1}
    criteria:
      - {id: removed, title: brokers removed, that: left.removed == 2, detail: "in ${left.took_ms} ms"}
      - {id: ended, title: processes that ended by themselves, that: left.exited_alone == 2}
      - {id: voters, title: voters, that: status_left.voter_count == 3}
      - {id: leaders, title: topics with a leader, that: topics_left.with_leader == params.topics, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify_left.acked_missing == 0, detail: "${verify_left.acked} acknowledged, ${verify_left.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify_left.violations == 0, detail: "${verify_left.first_violation}"}
      - {id: gap, title: "produce gap while they left, ms", that: during_left.produce_gap_ms < params.gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
