# yaml-language-server: $schema=../schema/scenario.v1.json
# Gives every broker of a live cluster another build, one after the other, and
# goes back, and proves that nothing was lost, duplicated or out of order.
apiVersion: scenario/v1
id: upgrade-rolling
title: Upgrade a live cluster broker by broker, and go back, under load
description: >-
  Three brokers with reliable topics under steady load. Each is stopped in order, which hands what it leads to others,
  and started again with a build of another version; the controller comes last. With one broker upgraded the cluster is
  used in every way. In the end every broker goes back to the first build.
risk: disruptive
setups: [process, container, compose, netns]
deadline: 15m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 6, min: 3, max: 200, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 1, max: 1000, doc: "records per second on each topic"}
  messages: {type: int, default: 150, min: 10, max: 100000, doc: "records written while the versions are mixed"}
  gap_max: {type: float, default: 2000, doc: "bound on the longest produce gap while a broker is upgraded, ms"}

setup:
  - {id: builds, title: Find the two builds, build.find: {}, timeout: 10m, otherwise: "give another build with --upgrade-bin FILE"}
  - {id: cluster, title: Start 3 brokers with the first build, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    topic.create: {name: /default/upgrade-, count: "${params.topics}"}
    otherwise: "INVALID_REPLICATION_FACTOR: a broker is missing"
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {load: "${load.id}", acked: "${params.topics * params.rate * 2}"}}

aspects:
  - id: mixed-version
    title: With one broker upgraded the cluster works in every way
    steps:
      - {id: order, title: Find the order, brokers.order: {}}
      - {id: one, title: Upgrade the first broker, broker.upgrade: "${order.names[0]}", otherwise: "its log says why; start it with the old binary again"}
      - {id: versions_mixed, title: Ask every broker for its version, brokers.versions: {}}
      - {id: change, title: Change the metadata, topic.create: {name: /default/mixed, partitions: 3}}
      - {id: writing, title: Write to the new topic, load.start: {id: mixed, topics: "${change.kafka_names}", rate: 100, messages: "${params.messages}", hold_at: [5]}}
      - {id: go_on, title: "Let the producer send on, into the hand-over", load.release: {load: "${writing.id}", with_disturbance: true}}
      - {id: moved, title: Hand the new topic to another broker, topic.move: "${change.name}"}
      - {id: written, title: Wait for all acknowledgements, load.wait: {load: "${writing.id}"}}
      - {id: written_stop, title: Stop the producer, load.stop: {load: "${writing.id}"}}
      - {id: status_mixed, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 20s}}
      - {id: agreed, title: Compare the metadata of every broker, metadata.compare: {}, until: {that: agree == true, within: 10s}}
      - {id: verify_mixed, title: Read the new topic and judge, load.verify: {load: "${writing.id}"}}
      - {id: during_one, title: Look at the load during the upgrade, load.during: {load: "${load.id}", step: one, settle: 500ms}}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: during_one.acked_before >= params.topics * params.rate}
      - {id: differ, title: versions that brokers report, metric: versions_mixed.versions, op: contains, value: "${builds.next_version}", detail: "${versions_mixed.vector}"}
      - {id: mixed, title: brokers with the first version, that: versions_mixed.first == 2}
      - {id: in_flight, title: sends were in flight during the upgrade, that: during_one.in_flight >= 1}
      - {id: led, title: partitions that the broker led, that: one.leaders >= 1}
    criteria:
      - {id: version, title: version of the upgraded broker, that: one.to == builds.next_version, detail: "before: ${one.from}"}
      - {id: listed, title: brokers listed with the version that they report, that: versions_mixed.listed == 3}
      - {id: role, title: its place in the quorum, that: one.role == "voter"}
      - {id: exit, title: exit code of the old process, that: one.exit_code == 0}
      - {id: down, title: brokers down at a time, that: one.down_most <= 1, timed: true}
      - {id: in_sync, title: partitions not fully replicated afterwards, that: one.under_replicated == 0, timed: true}
      - {id: handed, title: the new topic has another leader, that: moved.owner_changed == true, detail: "${moved.summary}"}
      - {id: agree, title: brokers of either version give the same metadata, that: agreed.agree == true, detail: "${agreed.difference}"}
      - {id: acked, title: records acknowledged, that: verify_mixed.acked == params.messages}
      - {id: received, title: records received by the reader that follows, that: verify_mixed.received >= params.messages}
      - {id: all, title: violations of any kind, that: verify_mixed.violations == 0, detail: "${verify_mixed.first_violation}"}
      - {id: gap, title: "produce gap during the first upgrade, ms", that: during_one.produce_gap_ms < params.gap_max, detail: "the broker was down ${one.down_ms} ms"}

  - id: rolling
    title: Every broker is upgraded, the controller last
    needs: [mixed-version]
    steps:
      - {id: two, title: Upgrade the second broker, broker.upgrade: "${order.names[1]}"}
      - {id: status_two, title: Read the status in between, cluster.status: {}}
      - {id: three, title: "Upgrade the third broker, the controller", broker.upgrade: "${order.names[2]}"}
      - {id: status_three, title: Read the status, cluster.status: {}}
      - {id: versions_next, title: Ask every broker for its version, brokers.versions: {}}
      - {id: topics_next, title: List the topics, topic.list: {}}
      - {id: during_two, title: Look at the load during the second upgrade, load.during: {load: "${load.id}", step: two, settle: 500ms}}
      - {id: during_three, title: Look at the load during the third, load.during: {load: "${load.id}", step: three, settle: 500ms}}
      - {id: after_next, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: verify_next, title: Read everything and judge the history, load.verify: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify_next.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends in flight during the second upgrade, that: during_two.in_flight >= 1}
      - {id: in_flight_three, title: sends in flight during the third, that: during_three.in_flight >= 1}
      - {id: last, title: the third was the controller, that: three.was_controller == true}
      - {id: differ, title: the second broker had the other version, that: two.from != builds.next_version}
      - {id: differ_three, title: the third broker had the other version, that: three.from != builds.next_version}
    criteria:
      - {id: versions, title: brokers that report the new version, that: versions_next.next == 3, detail: "${versions_next.vector}"}
      - {id: listed, title: brokers listed with the version that they report, that: versions_next.listed == 3}
      - {id: voters, title: voters, that: status_three.voter_count == 3}
      - {id: leaders, title: topics with a leader, that: topics_next.with_leader == params.topics + 1, timed: true}
      - {id: exit, title: exit codes of the old processes, that: two.exit_code + three.exit_code == 0}
      - {id: down, title: brokers down at a time during the second upgrade, that: two.down_most <= 1, timed: true}
      - {id: down_three, title: brokers down at a time during the third, that: three.down_most <= 1, timed: true}
      - {id: in_sync, title: partitions not fully replicated between upgrades, that: status_two.under_replicated == 0, timed: true}
      - {id: in_sync_three, title: partitions not fully replicated in the end, that: status_three.under_replicated == 0, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify_next.acked_missing == 0, detail: "${verify_next.acked} acknowledged, ${verify_next.offsets}"}
      - {id: duplicates, title: records twice in a log, that: verify_next.duplicates + verify_next.client_duplicates == 0}
      - {id: order, title: breaks of order, that: verify_next.order_breaks == 0}
      - {id: all, title: violations of any kind, that: verify_next.violations == 0, detail: "${verify_next.first_violation}"}
      - {id: gap, title: "produce gap during the second upgrade, ms", that: during_two.produce_gap_ms < params.gap_max, detail: "the broker was down ${two.down_ms} ms"}
      - {id: gap_three, title: "produce gap during the upgrade of the controller, ms", that: during_three.produce_gap_ms < params.gap_max, detail: "the broker was down ${three.down_ms} ms; baseline p99 ${verify_next.baseline_p99_ms} ms"}

  - id: roll-back
    title: Every broker goes back to the first build
    needs: [rolling]
    steps:
      - {id: order_back, title: Find the order, brokers.order: {}}
      - {id: back_one, title: Put the first broker back, broker.upgrade: {broker: "${order_back.names[0]}", build: first}, otherwise: "a refusal of newer data names the file and the version"}
      - {id: back_two, title: Put the second back, broker.upgrade: {broker: "${order_back.names[1]}", build: first}}
      - {id: back_three, title: "Put the third back, the controller", broker.upgrade: {broker: "${order_back.names[2]}", build: first}}
      - {id: status_back, title: Read the status, cluster.status: {}}
      - {id: versions_back, title: Ask every broker for its version, brokers.versions: {}}
      - {id: during_back, title: Look at the load while the controller went back, load.during: {load: "${load.id}", step: back_three, settle: 500ms}}
      - {id: after_back, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: verify_back, title: Read everything and judge the history, load.verify: {load: "${load.id}"}}
    guards:
      - {id: differ, title: the brokers had the new version, that: back_three.from == builds.next_version}
      - {id: in_flight, title: sends were in flight, that: during_back.in_flight >= 1}
    criteria:
      - {id: versions, title: brokers that report the first version, that: versions_back.first == 3, detail: "${versions_back.vector}"}
      - {id: voters, title: voters, that: status_back.voter_count == 3}
      - {id: in_sync, title: partitions not fully replicated, that: back_one.under_replicated + back_two.under_replicated + status_back.under_replicated == 0}
      - {id: lost, title: acknowledged records lost, that: verify_back.acked_missing == 0, detail: "${verify_back.acked} acknowledged, ${verify_back.offsets}"}
      - {id: all, title: violations of any kind, that: verify_back.violations == 0, detail: "${verify_back.first_violation}"}
      - {id: gap, title: "produce gap while the controller went back, ms", that: during_back.produce_gap_ms < params.gap_max, detail: "the broker was down ${back_three.down_ms} ms"}

  - id: finalize
    title: Every broker is upgraded for good, and the format level is raised
    needs: [roll-back]
    steps:
      - {id: order_last, title: Find the order, brokers.order: {}}
      - {id: last_one, title: Upgrade the first broker again, broker.upgrade: "${order_last.names[0]}"}
      - {id: last_two, title: Upgrade the second, broker.upgrade: "${order_last.names[1]}"}
      - {id: last_three, title: "Upgrade the third, the controller", broker.upgrade: "${order_last.names[2]}"}
      - {id: levels, title: Ask what the cluster writes and each broker reads, upgrade.status: {}}
      - {id: raised, title: Finalize the upgrade, upgrade.finalize: {}, otherwise: "FORMAT_LEVEL_NOT_READ_BY_ALL: the refusal names the brokers that still run an older build"}
      - {id: after_last, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: verify_last, title: Read everything and judge the history, load.verify: {load: "${load.id}"}}
    criteria:
      - {id: readers, title: brokers that read the newest format level, that: levels.readers == 3, detail: "${levels.vector}"}
      - {id: level, title: format level afterwards, that: raised.level == levels.newest, detail: "before: ${raised.before}"}
      - {id: lost, title: acknowledged records lost, that: verify_last.acked_missing == 0, detail: "${verify_last.acked} acknowledged, ${verify_last.offsets}"}
      - {id: all, title: violations of any kind, that: verify_last.violations == 0, detail: "${verify_last.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
