# yaml-language-server: $schema=../schema/scenario.v1.json
# Fills the disk of a follower and of a leader under load, and proves that nothing
# acknowledged is lost, that others lead meanwhile, and that the broker goes on by itself once there is room.
apiVersion: scenario/v1
id: disk-full
title: Fill the disk of a broker under load, free it, and lose nothing
description: >-
  Three brokers, each with a small file system under its data, and reliable topics under steady load. The disk of a follower
  is filled: its topic goes on with the other two replicas. The disk of a leader is filled: it refuses records, keeps what
  it has, and a replica with room leads in its place. Both happen again while retention deletes at the leaders, and in the middle
  of heavy writes, when the journal has to grow and cannot. Freed, each is in sync again without a restart.
risk: disruptive
setups: [process, container, netns]
deadline: 5m
cluster: {brokers: 3, disk: 512MiB}

params:
  topics: {type: int, default: 6, min: 3, max: 200, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 5, max: 1000, doc: "records per second on each topic"}
  heal_max: {type: float, default: 10000, doc: "bound on the time from freeing a disk until everything is in sync, ms"}
  gap_max: {type: float, default: 5000, doc: "bound on the time that a partition acknowledges nothing while a send waits, ms"}
  answer_max: {type: float, default: 3000, doc: "bound on an answer of the admin API while a disk is full, ms"}

setup:
  - {id: cluster, title: Start 3 brokers with small disks, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/full-, count: "${params.topics}"}}
  - {id: watched, title: Ask every broker who leads, epochs.watch: {topics: "${topics.kafka_names}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: See a baseline, load.wait: {load: "${load.id}", acked: "${params.topics * params.rate}"}}

aspects:
  - id: follower
    title: "The disk of a follower is full and free again: its topic goes on without it"
    description: What the broker leads itself is led by others meanwhile.
    steps:
      - {id: follower_pick, title: Find a follower, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: follower_fill, title: Fill its disk, disk.fill: {broker: "${follower_pick.name}", leave_bytes: 4096}}
      - {id: follower_out, title: Wait until the topic does without it, topic.describe: "${topics.names[0]}", until: {path: isr, op: excludes, value: "${follower_pick.node_id}", within: 20s}}
      - {id: follower_seen, title: See that the topic goes on, topic.describe: "${topics.names[0]}", until: {that: log_end >= follower_out.log_end + params.rate, within: 20s}}
      - {id: follower_heal, title: Free it, disk.free: {}}
      - id: follower_whole
        title: Wait until everything is in sync, without a restart
        cluster.in_sync: 20s
        otherwise: "a broker takes records again once 256 MiB are free"
      - {id: follower_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: follower_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: follower_fill, settle: 5s}}
      - {id: follower_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: follower_verify, title: Read everything and judge the history, load.verify: {gaps_from: follower_pick, load: "${load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: follower_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: follower_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: follower_during.acked_after >= 1}
      - {id: shrank, title: the topic did without it, that: follower_out.in_sync == 2}
    criteria:
      - {id: goes_on, title: records that the topic took without it, that: follower_seen.log_end - follower_out.log_end >= params.rate}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: follower_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: follower_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: follower_epochs.conflicts == 0, detail: "${follower_epochs.leaders} seen in ${follower_epochs.views} answers; ${follower_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: follower_epochs.regressed == 0, detail: "${follower_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: follower_verify.acked_missing == 0, detail: "${follower_verify.acked} acknowledged, ${follower_verify.unknown} of unknown outcome, ${follower_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: follower_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: follower_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: follower_verify.violations == 0, detail: "${follower_verify.first_violation}"}

  - id: leader
    title: "The disk of a leader is full: it keeps what it has, and another leads until there is room"
    steps:
      - {id: leader_pick, title: Find a leader, broker.pick: {role: leader, topic: "${topics.names[0]}"}}
      - {id: leader_fill, title: Fill its disk, disk.fill: {broker: "${leader_pick.name}", leave_bytes: 4096}}
      - id: leader_taken
        title: Wait until a replica with room leads
        topic.describe: "${topics.names[0]}"
        until: {that: leader != leader_pick.node_id, within: 15s}
        otherwise: "another replica must be in sync (`ister admin topics describe`) and have room (the metric ister_disk_free_bytes)"
      - {id: leader_seen, title: See that the topic goes on, topic.describe: "${topics.names[0]}", until: {that: log_end >= leader_taken.log_end + params.rate, within: 20s}}
      - {id: leader_status, title: Ask for the status meanwhile, cluster.status: {}}
      - {id: leader_heal, title: Free it, disk.free: {}}
      - id: leader_whole
        title: Wait until everything is in sync, without a restart
        cluster.in_sync: 20s
        otherwise: "a broker takes records again once 256 MiB are free"
      - {id: leader_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: leader_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: leader_fill, settle: 5s}}
      - {id: leader_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: leader_verify, title: Read everything and judge the history, load.verify: {gaps_from: leader_pick, load: "${load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: leader_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: leader_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: leader_during.acked_after >= 1}
      - {id: epoch, title: "the leader epoch grew, so another led", that: leader_taken.epoch - leader_pick.epoch >= 1}
    criteria:
      - {id: goes_on, title: records that the topic took meanwhile, that: leader_seen.log_end - leader_taken.log_end >= params.rate}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: leader_verify.produce_gap_ms < params.gap_max}
      - {id: answer, title: "until the status was answered meanwhile, ms", that: leader_status.took_ms < params.answer_max}
      - {id: alive, title: brokers that are active meanwhile, that: leader_status.active_count == 3, timed: true}
      - {id: whole, title: "until everything is in sync again, ms", that: leader_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: leader_epochs.conflicts == 0, detail: "${leader_epochs.leaders} seen in ${leader_epochs.views} answers; ${leader_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: leader_epochs.regressed == 0, detail: "${leader_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: leader_verify.acked_missing == 0, detail: "${leader_verify.acked} acknowledged, ${leader_verify.unknown} of unknown outcome, ${leader_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: leader_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: leader_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: leader_verify.violations == 0, detail: "${leader_verify.first_violation}"}

  - id: retention
    title: "Retention deletes at the leaders while the disk of a follower is full"
    description: The full follower deletes what its leaders delete, and takes part again as soon as there is room.
    steps:
      - {id: kept_topics, title: Create topics that keep little, topic.create: {name: /default/kept-, count: 3, retention_bytes: 1048576, segment_bytes: 16384}}
      - {id: kept_load, title: Write more than they keep, load.start: {id: kept, topics: "${kept_topics.kafka_names}", rate: 50, size: 4000}}
      - {id: kept_warm, title: See a baseline, load.wait: {load: "${kept_load.id}", acked: 150}}
      - {id: kept_pick, title: Find a follower, broker.pick: {role: follower, topic: "${kept_topics.names[0]}"}}
      - {id: kept_fill, title: Fill its disk, disk.fill: {broker: "${kept_pick.name}", leave_bytes: 4096}}
      - {id: kept_lasts, title: "Leave it so beyond a round of retention, which is every 30 s", run.wait: 35s}
      - {id: kept_start, title: See what retention has left, offsets.list: {topic: "${kept_topics.kafka_names[0]}", at: earliest}}
      - {id: kept_heal, title: Free it, disk.free: {}}
      - id: kept_whole
        title: Wait until everything is in sync, without a restart
        cluster.in_sync: 20s
        otherwise: "a broker takes records again once 256 MiB are free"
      - {id: kept_after, title: Let the load go on, load.wait: {load: "${kept_load.id}", more: 100}}
      - {id: kept_during, title: Look at the load meanwhile, load.during: {load: "${kept_load.id}", step: kept_fill, settle: 5s}}
      - {id: kept_beside, title: Look at the other load meanwhile, load.during: {load: "${load.id}", step: kept_fill, settle: 5s}}
      - {id: kept_stop, title: Stop the load, load.stop: {load: "${kept_load.id}"}}
      - {id: kept_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: kept_own, title: Read its topics and judge the history, load.verify: {gaps_from: kept_topics, load: "${kept_load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
      - {id: kept_verify, title: Read the others and judge the history, load.verify: {gaps_from: kept_topics, load: "${load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: kept_during.acked_before >= 50}
      - {id: in_flight, title: sends overlapped the fault, that: kept_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: kept_during.acked_after >= 1}
      - {id: deleted, title: retention had deleted records, that: "kept_start.offsets[0] > 0"}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: kept_own.produce_gap_ms < params.gap_max}
      - {id: gap_beside, title: "the same for the topics under steady load, ms", that: kept_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: kept_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: kept_epochs.conflicts == 0, detail: "${kept_epochs.leaders} seen in ${kept_epochs.views} answers; ${kept_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: kept_epochs.regressed == 0, detail: "${kept_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: kept_own.acked_missing + kept_verify.acked_missing == 0, detail: "${kept_own.acked} and ${kept_verify.acked} acknowledged, ${kept_own.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: kept_own.duplicates + kept_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: kept_own.order_breaks + kept_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: kept_own.violations + kept_verify.violations == 0, detail: "${kept_own.first_violation} ${kept_verify.first_violation}"}

  - id: journal
    title: "The disk of a leader is full in the middle of heavy writes: its journal cannot grow"
    description: Many partitions write at once, which is what the journal is for, and it grows several times in a second.
    steps:
      - {id: heavy_topics, title: Create topics for heavy writes, topic.create: {name: /default/heavy-, count: 6}}
      - {id: heavy_load, title: Write heavily to all of them, load.start: {id: heavy, topics: "${heavy_topics.kafka_names}", rate: 30, size: 6000}}
      - {id: heavy_warm, title: See a baseline, load.wait: {load: "${heavy_load.id}", acked: 180}}
      - {id: heavy_pick, title: Find a leader, broker.pick: {role: leader, topic: "${heavy_topics.names[0]}"}}
      - {id: heavy_fill, title: Fill its disk, disk.fill: "${heavy_pick.name}"}
      - id: heavy_taken
        title: Wait until a replica with room leads
        topic.describe: "${heavy_topics.names[0]}"
        until: {that: leader != heavy_pick.node_id, within: 15s}
        otherwise: "another replica must be in sync (`ister admin topics describe`) and have room (the metric ister_disk_free_bytes)"
      - {id: heavy_lasts, title: Leave it so for a while, run.wait: 3s}
      - {id: heavy_status, title: Ask for the status meanwhile, cluster.status: {}}
      - {id: heavy_heal, title: Free it, disk.free: {}}
      - id: heavy_whole
        title: Wait until everything is in sync, without a restart
        cluster.in_sync: 20s
        otherwise: "a broker takes records again once 256 MiB are free"
      - {id: heavy_after, title: Let the load go on, load.wait: {load: "${heavy_load.id}", more: 100}}
      - {id: heavy_during, title: Look at the load meanwhile, load.during: {load: "${heavy_load.id}", step: heavy_fill, settle: 5s}}
      - {id: heavy_beside, title: Look at the other load meanwhile, load.during: {load: "${load.id}", step: heavy_fill, settle: 5s}}
      - {id: heavy_stop, title: Stop the load, load.stop: {load: "${heavy_load.id}"}}
      - {id: heavy_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: heavy_own, title: Read its topics and judge the history, load.verify: {gaps_from: heavy_topics, load: "${heavy_load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
      - {id: heavy_verify, title: Read the others and judge the history, load.verify: {gaps_from: heavy_topics, load: "${load.id}"}, otherwise: "keep the run directory: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: heavy_during.acked_before >= 50}
      - {id: in_flight, title: sends overlapped the fault, that: heavy_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: heavy_during.acked_after >= 1}
      - {id: epoch, title: "the leader epoch grew, so another led", that: heavy_taken.epoch - heavy_pick.epoch >= 1}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: heavy_own.produce_gap_ms < params.gap_max}
      - {id: gap_beside, title: "the same for the topics under steady load, ms", that: heavy_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: heavy_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: heavy_epochs.conflicts == 0, detail: "${heavy_epochs.leaders} seen in ${heavy_epochs.views} answers; ${heavy_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: heavy_epochs.regressed == 0, detail: "${heavy_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: heavy_own.acked_missing + heavy_verify.acked_missing == 0, detail: "${heavy_own.acked} and ${heavy_verify.acked} acknowledged, ${heavy_own.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: heavy_own.duplicates + heavy_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: heavy_own.order_breaks + heavy_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: heavy_own.violations + heavy_verify.violations == 0, detail: "${heavy_own.first_violation} ${heavy_verify.first_violation}"}
      - {id: offline, title: partitions without a leader meanwhile, that: heavy_status.offline == 0, timed: true}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

always:
  - {id: freed, title: Free every disk, disk.free: {}}
