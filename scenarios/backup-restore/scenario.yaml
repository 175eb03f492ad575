# yaml-language-server: $schema=../schema/scenario.v1.json
# Backs a cluster up under load, loses all of it, and brings everything back into a larger one.
apiVersion: scenario/v1
id: backup-restore
title: Lose the whole cluster, and bring everything back
description: >-
  Three brokers with reliable topics under steady load. Two backups are made while records flow.
  Then every broker dies and every disk is lost. Four new brokers get the topics back: each record that was
  acknowledged before the second backup's moment at the offset that it had, and the consumer group where it was.
  Applications run during the restore: two producers, whose records must come behind those of the backup, and a
  consumer, which must go on where its group was.
risk: destructive
setups: [process]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 6, min: 1, max: 200, doc: "reliable topics under load"}
  partitions: {type: int, default: 3, min: 1, max: 50, doc: "partitions of each topic"}
  rate: {type: int, default: 100, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap while a backup is made, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/kept-, count: "${params.topics}", partitions: "${params.partitions}", dispatch: reliable}
  - id: live
    title: Create the topic of the applications
    use: topic.create
    with: {name: /default/live, partitions: "${params.partitions}", dispatch: reliable}
  - id: history
    title: Write its records
    use: load.start
    with: {id: history, topics: "${live.kafka_names}", rate: 1000, messages: 200, keys: 64, consume: false}
  - {id: written, title: Wait for them, use: load.wait, with: {load: "${history.id}"}}
  - {id: ended, title: Stop that load, use: load.stop, with: {load: "${history.id}"}}
  - id: workers
    title: Put the group of the applications in the middle of each partition
    use: groups.position
    with: {group: workers, topics: "${live.kafka_names}", commit: true}
  - id: load
    title: Start the load on all topics
    use: load.start
    with: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}", consume: false}
  - {id: warm, title: Write records, use: load.wait, with: {load: "${load.id}", acked: "${params.topics * params.rate * 2}"}}

aspects:
  - id: copy
    title: A backup is made while records flow
    steps:
      - {id: first, title: Make the first backup, use: backup.create, otherwise: "`ister admin backup verify` names what is damaged"}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: first}}
      - {id: more, title: Write more records, use: load.wait, with: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: before, title: Put a consumer group in the middle of each partition, use: groups.position, with: {group: readers, topics: "${topics.kafka_names}", commit: true}}
      - {id: second, title: Make the second backup, use: backup.create}
      - id: later
        title: Write records that no backup has
        use: load.wait
        with: {load: "${load.id}", more: "${params.topics * params.rate}"}
      - {id: stopped, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
    guards:
      - {id: loaded, title: records were acknowledged during the second backup, metric: second.acked, op: ">", value: 0}
    criteria:
      - {id: whole, title: faults of the backups when they are read back, metric: first.faults + second.faults, op: "==", value: 0, detail: "${first.fault}${second.fault}"}
      - {id: topics, title: topics in the backup, metric: second.topics, op: "==", value: "${params.topics + 1}"}
      - {id: gap, title: "longest produce gap while it was made, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}", detail: "the backup took ${first.took_ms} ms"}

  - id: back
    title: Everything is back after the loss of all disks
    needs: [copy]
    steps:
      - {id: killed, title: Kill every broker, use: cluster.kill}
      - {id: wiped, title: Lose every disk, use: broker.wipe}
      - {id: again, title: Start three new brokers, use: cluster.restart}
      - {id: fourth, title: Have a fourth one join, use: broker.join}
      - id: restored
        title: Bring the backup back while applications run
        use: backup.restore
        with: {applications_on: live, group: workers}
        otherwise: "run `ister admin backup restore` again: it goes on where it stopped"
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: after, title: Look where the consumer group is, use: groups.position, with: {group: readers, topics: "${topics.kafka_names}"}}
      - id: verify
        title: Read everything and judge the history
        use: load.verify
        with: {load: "${load.id}", restored_to_ns: "${second.moment_ns}"}
        otherwise: "keep the run's directory: a loss is a fault of the backup"
    guards:
      - {id: records, title: records were acknowledged before the backup, metric: verify.acked, op: ">=", value: "${params.topics * params.rate * 3}"}
      - {id: produced, title: applications wrote during the restore, metric: restored.written, op: ">", value: 0}
      - {id: consumed, title: the consumer read records of the backup, metric: restored.read - restored.written, op: ">", value: 0}
    criteria:
      - {id: displaced, title: records of the backup that a producer displaced, metric: restored.displaced, op: "==", value: 0}
      - {id: misread, title: times that the running consumer skipped or repeated records, metric: restored.misread, op: "==", value: 0, detail: "${restored.read} read"}
      - {id: brokers, title: brokers of the new cluster, metric: status.active_count, op: "==", value: 4}
      - {id: lost, title: records from before the backup's moment lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}; restored in ${restored.took_ms} ms"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: groups, title: consumer groups that came back, metric: restored.groups, op: "==", value: 2}
      - {id: position, title: how far the group moved, metric: after.sum - before.sum, op: "==", value: 0, detail: "${after.partitions} partitions"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
