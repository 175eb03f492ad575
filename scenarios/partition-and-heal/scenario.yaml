# yaml-language-server: $schema=../schema/scenario.v1.json
# Cuts brokers off from each other, slows their links and freezes them under load,
# and proves that no acknowledged record is lost, that a leader which the others
# have replaced acknowledges nothing, and that all heals by itself.
apiVersion: scenario/v1
id: partition-and-heal
title: Cut brokers off, slow and freeze them under load, and lose nothing
description: >-
  Three brokers with reliable topics under steady load. Each aspect hinders one or two brokers while clients still reach all
  of them: the leader of a topic, the controller or a follower is cut off, in both directions, in one, or from one other
  broker alone; no broker reaches another; a link is slow and loses; a leader is frozen longer than its lease.
  Then the fault ends, and everything has to be in sync again without a restart.
risk: disruptive
setups: [process, container, netns]
deadline: 10m
cluster: {brokers: 3, links: true}

params:
  topics: {type: int, default: 6, min: 3, max: 200, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 5, max: 1000, doc: "records per second on each topic"}
  hold: {type: int, default: 2, min: 2, max: 600, doc: "a fault lasts until so many seconds of load are acknowledged beside it"}
  gap_max: {type: float, default: 8000, doc: "bound on the time that a partition acknowledges nothing while a send waits, with a majority, ms"}
  one_way_gap_max: {type: float, default: 5000, doc: "the same while packets are lost in one direction, ms"}
  frozen_gap_max: {type: float, default: 15000, doc: "the same while a leader is frozen: a request that it holds lasts until the client gives up, which this load does after 10s, ms"}
  heal_max: {type: float, default: 10000, doc: "bound on the time from the end of a fault until everything is in sync, ms"}
  answer_max: {type: float, default: 3000, doc: "bound on an answer of the admin API while a broker is hindered, ms"}
  slow_p99_max: {type: float, default: 2500, doc: "bound on the 99th percentile of acknowledgement time with a slow follower, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/part-, count: "${params.topics}"}}
  - {id: watched, title: Ask every broker who leads, epochs.watch: {topics: "${topics.kafka_names}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: See a baseline, load.wait: {load: "${load.id}", acked: "${params.topics * params.rate}"}}

aspects:
  - id: leader-cut-off
    title: A leader is cut off from the others while clients still reach it
    steps:
      - {id: leader_pick, title: Find a broker that is not the controller, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: leader_lead, title: Let it lead a topic, topic.move: {name: "${topics.names[0]}", to: "${leader_pick.node_id}"}}
      - {id: leader_topic, title: Create a topic for clients that reach this broker alone, topic.create: /default/leader-side}
      - {id: leader_own, title: Let it lead that topic as well, topic.move: {name: "${leader_topic.name}", to: "${leader_pick.node_id}"}}
      - id: leader_side
        title: Start the load of those clients
        load.start: {id: leader-side, topics: "${leader_topic.kafka_names}", rate: "${params.rate}", only: "${leader_pick.name}", consume: false}
      - {id: leader_side_warm, title: See their records acknowledged, load.wait: {load: "${leader_side.id}", acked: "${params.rate / 2}"}}
      - {id: leader_cut, title: Cut the leader off, network.cut_off: "${leader_pick.name}"}
      - id: leader_taken
        title: Wait until another broker leads the topic
        topic.describe: "${topics.names[0]}"
        until: {that: leader != leader_pick.node_id, within: 15s}
        otherwise: "the controller fences a broker after a lease of 1.5s without a heartbeat"
      - {id: leader_status, title: Ask for the status meanwhile, cluster.status: {}}
      - {id: leader_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: leader_heal, title: Let everything through again, network.heal: {}}
      - {id: leader_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: leader_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: leader_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: leader_cut, settle: 5s}}
      - {id: leader_side_during, title: "Look at the clients on its side, once its lease is over", load.during: {load: "${leader_side.id}", step: leader_cut, skip: 2s}}
      - {id: leader_side_stop, title: Stop their load, load.stop: {load: "${leader_side.id}"}}
      - {id: leader_side_verify, title: Judge what they were told, load.verify: {load: "${leader_side.id}"}, otherwise: "a record that was acknowledged on the wrong side is lost: keep the data directories"}
      - {id: leader_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: leader_verify, title: Read everything and judge the history, load.verify: {gaps_from: leader_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: leader_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: leader_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: leader_during.acked_after >= 1}
      - {id: led, title: it led when it was cut off, that: leader_lead.to - leader_pick.node_id == 0}
      - {id: epoch, title: "the leader epoch grew, so another led", that: leader_taken.epoch - leader_lead.epoch_after >= 1}
      - {id: side_tried, title: clients on its side went on sending, that: leader_side_during.in_flight >= 1}
    criteria:
      - {id: answer, title: "until the status was answered meanwhile, ms", that: leader_status.took_ms < params.answer_max}
      - {id: side_acked, title: acknowledgements to clients on its side after its lease, that: leader_side_during.acked == 0, detail: "${leader_side_during.in_flight} sends were tried"}
      - {id: side_lost, title: records lost that were acknowledged on its side, that: leader_side_verify.acked_missing == 0, detail: "${leader_side_verify.acked} acknowledged, ${leader_side_verify.offsets}"}
      - {id: side_all, title: violations of any kind on its side, that: leader_side_verify.violations == 0, detail: "${leader_side_verify.first_violation}"}
      - {id: whole, title: "until everything is in sync again, ms", that: leader_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: leader_epochs.conflicts == 0, detail: "${leader_epochs.leaders} seen in ${leader_epochs.views} answers; ${leader_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: leader_epochs.regressed == 0, detail: "${leader_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: leader_verify.acked_missing == 0, detail: "${leader_verify.acked} acknowledged, ${leader_verify.unknown} of unknown outcome, ${leader_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: leader_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: leader_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: leader_verify.violations == 0, detail: "${leader_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: leader_verify.produce_gap_ms < params.gap_max}

  - id: controller-cut-off
    title: "The controller is cut off: another takes over, and metadata moves on"
    steps:
      - {id: control_pick, title: Find the controller, broker.pick: {role: controller, topic: "${topics.names[0]}"}}
      - {id: control_cut, title: Cut it off, network.cut_off: "${control_pick.name}"}
      - id: control_next
        title: Wait for another controller
        broker.pick: {role: controller} # which fails while no controller is known
        until: {that: node_id != control_pick.node_id, within: 15s}
      - {id: control_made, title: Change the metadata meanwhile, topic.create: /default/made-meanwhile, otherwise: "two of three voters are a majority: it must be done"}
      - {id: control_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: control_heal, title: Let everything through again, network.heal: {}}
      - {id: control_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: control_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: control_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: control_cut, settle: 5s}}
      - {id: control_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: control_verify, title: Read everything and judge the history, load.verify: {gaps_from: control_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
      - {id: control_there, title: Look for what was changed, topic.describe: "${control_made.name}"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: control_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: control_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: control_during.acked_after >= 1}
      - {id: other, title: another broker became controller, that: control_next.node_id - control_pick.node_id != 0}
      - {id: known, title: a controller was known, that: control_next.node_id >= 1}
    criteria:
      - {id: made, title: in-sync replicas of the topic that was made meanwhile, that: control_there.in_sync == 3, timed: true}
      - {id: whole, title: "until everything is in sync again, ms", that: control_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: control_epochs.conflicts == 0, detail: "${control_epochs.leaders} seen in ${control_epochs.views} answers; ${control_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: control_epochs.regressed == 0, detail: "${control_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: control_verify.acked_missing == 0, detail: "${control_verify.acked} acknowledged, ${control_verify.unknown} of unknown outcome, ${control_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: control_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: control_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: control_verify.violations == 0, detail: "${control_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: control_verify.produce_gap_ms < params.gap_max}

  - id: follower-cut-off
    title: "A follower is cut off and comes back: the ISR shrinks and grows, without a restart"
    steps:
      - {id: follower_pick, title: Find a follower, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: follower_cut, title: Cut it off, network.cut_off: "${follower_pick.name}"}
      - id: follower_out
        title: Wait until the topic does without it
        topic.describe: "${topics.names[0]}"
        until: {path: isr, op: excludes, value: "${follower_pick.node_id}", within: 15s}
      - {id: follower_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: follower_heal, title: Let everything through again, network.heal: {}}
      - {id: follower_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: follower_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: follower_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: follower_cut, settle: 5s}}
      - {id: follower_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: follower_verify, title: Read everything and judge the history, load.verify: {gaps_from: follower_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
      - {id: follower_back, title: Look at the topic's replicas, topic.describe: "${topics.names[0]}"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: follower_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: follower_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: follower_during.acked_after >= 1}
      - {id: shrank, title: the ISR did without it, that: follower_out.in_sync == 2}
    criteria:
      - {id: grew, title: the follower is in sync again, metric: follower_back.isr, op: contains, value: "${follower_pick.node_id}"}
      - {id: whole, title: "until everything is in sync again, ms", that: follower_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: follower_epochs.conflicts == 0, detail: "${follower_epochs.leaders} seen in ${follower_epochs.views} answers; ${follower_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: follower_epochs.regressed == 0, detail: "${follower_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: follower_verify.acked_missing == 0, detail: "${follower_verify.acked} acknowledged, ${follower_verify.unknown} of unknown outcome, ${follower_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: follower_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: follower_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: follower_verify.violations == 0, detail: "${follower_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: follower_verify.produce_gap_ms < params.gap_max}

  - id: one-way-cut
    title: "A leader hears the others and they do not hear it; then the other way round"
    steps:
      - {id: mute_pick, title: Find a broker that is not the controller, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: mute_lead, title: Let it lead a topic, topic.move: {name: "${topics.names[0]}", to: "${mute_pick.node_id}"}}
      - {id: mute_topic, title: Create a topic for clients that reach this broker alone, topic.create: /default/mute-side}
      - {id: mute_own, title: Let it lead that topic as well, topic.move: {name: "${mute_topic.name}", to: "${mute_pick.node_id}"}}
      - id: mute_side
        title: Start the load of those clients
        load.start: {id: mute-side, topics: "${mute_topic.kafka_names}", rate: "${params.rate}", only: "${mute_pick.name}", consume: false}
      - {id: mute_side_warm, title: See their records acknowledged, load.wait: {load: "${mute_side.id}", acked: "${params.rate / 2}"}}
      - {id: mute_cut, title: Let nothing that it sends arrive, network.cut_off: {broker: "${mute_pick.name}", direction: out}}
      - id: mute_taken
        title: Wait until another broker leads the topic
        topic.describe: "${topics.names[0]}"
        until: {that: leader != mute_pick.node_id, within: 15s}
        otherwise: "the controller fences a broker after a lease of 1.5s without a heartbeat"
      - {id: mute_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: mute_turn, title: Heal it, network.heal: {}}
      - {id: mute_again, title: Wait until everything is in sync, cluster.in_sync: 20s}
      - {id: mute_deaf, title: Let nothing reach it, network.cut_off: {broker: "${mute_pick.name}", direction: in}}
      - id: mute_out
        title: Wait until the topic does without it
        topic.describe: "${topics.names[0]}"
        until: {path: isr, op: excludes, value: "${mute_pick.node_id}", within: 15s}
      - {id: mute_more, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: mute_heal, title: Let everything through again, network.heal: {}}
      - {id: mute_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: mute_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - id: mute_during
        title: Look at the load meanwhile
        # The settle time reaches into the second cut, so that its gap counts too.
        load.during: {load: "${load.id}", step: mute_cut, settle: "${duration(string(int(mute_again.took_ms) + 5000) + 'ms')}"}
      - {id: mute_side_during, title: "Look at the clients on its side, once its lease is over", load.during: {load: "${mute_side.id}", step: mute_cut, skip: 2s}}
      - {id: mute_side_stop, title: Stop their load, load.stop: {load: "${mute_side.id}"}}
      - {id: mute_side_verify, title: Judge what they were told, load.verify: {load: "${mute_side.id}"}, otherwise: "a record that was acknowledged on the wrong side is lost: keep the data directories"}
      - {id: mute_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: mute_verify, title: Read everything and judge the history, load.verify: {gaps_from: mute_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: mute_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: mute_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: mute_during.acked_after >= 1}
      - {id: epoch, title: "the leader epoch grew, so another led", that: mute_taken.epoch - mute_lead.epoch_after >= 1}
      - {id: side_tried, title: clients on its side went on sending, that: mute_side_during.in_flight >= 1}
      - {id: shrank, title: the ISR did without it when it heard nothing, that: mute_out.in_sync == 2}
    criteria:
      - {id: again, title: "until everything was in sync after the first cut, ms", that: mute_again.took_ms < params.heal_max}
      - {id: side_acked, title: acknowledgements to clients on its side after its lease, that: mute_side_during.acked == 0, detail: "${mute_side_during.in_flight} sends were tried"}
      - {id: side_lost, title: records lost that were acknowledged on its side, that: mute_side_verify.acked_missing == 0, detail: "${mute_side_verify.acked} acknowledged, ${mute_side_verify.offsets}"}
      - {id: side_all, title: violations of any kind on its side, that: mute_side_verify.violations == 0, detail: "${mute_side_verify.first_violation}"}
      - {id: whole, title: "until everything is in sync again, ms", that: mute_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: mute_epochs.conflicts == 0, detail: "${mute_epochs.leaders} seen in ${mute_epochs.views} answers; ${mute_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: mute_epochs.regressed == 0, detail: "${mute_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: mute_verify.acked_missing == 0, detail: "${mute_verify.acked} acknowledged, ${mute_verify.unknown} of unknown outcome, ${mute_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: mute_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: mute_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: mute_verify.violations == 0, detail: "${mute_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: mute_verify.produce_gap_ms < params.one_way_gap_max}

  - id: bridge
    title: A leader and the controller do not reach each other, and the third broker reaches both
    steps:
      - {id: bridge_pick, title: Find a broker that is not the controller, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: bridge_lead, title: Let it lead a topic, topic.move: {name: "${topics.names[0]}", to: "${bridge_pick.node_id}"}}
      - {id: bridge_topic, title: Create a topic for clients that reach this broker alone, topic.create: /default/bridge-side}
      - {id: bridge_own, title: Let it lead that topic as well, topic.move: {name: "${bridge_topic.name}", to: "${bridge_pick.node_id}"}}
      - id: bridge_side
        title: Start the load of those clients
        load.start: {id: bridge-side, topics: "${bridge_topic.kafka_names}", rate: "${params.rate}", only: "${bridge_pick.name}", consume: false}
      - {id: bridge_side_warm, title: See their records acknowledged, load.wait: {load: "${bridge_side.id}", acked: "${params.rate / 2}"}}
      - {id: bridge_control, title: Find the controller, broker.pick: {role: controller}}
      - {id: bridge_cut, title: Cut the two off from each other, network.cut_off: {broker: "${bridge_pick.name}", peer: "${bridge_control.name}"}}
      - id: bridge_out
        title: Wait until the topic does without one of them
        topic.describe: "${topics.names[0]}"
        until: {that: in_sync < 3, within: 20s}
      - {id: bridge_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: bridge_heal, title: Let everything through again, network.heal: {}}
      - {id: bridge_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: bridge_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: bridge_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: bridge_cut, settle: 5s}}
      - {id: bridge_side_during, title: "Look at the clients on its side, once its lease is over", load.during: {load: "${bridge_side.id}", step: bridge_cut, skip: 2s}}
      - {id: bridge_side_stop, title: Stop their load, load.stop: {load: "${bridge_side.id}"}}
      - {id: bridge_side_verify, title: Judge what they were told, load.verify: {load: "${bridge_side.id}"}, otherwise: "a record that was acknowledged on the wrong side is lost: keep the data directories"}
      - {id: bridge_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: bridge_verify, title: Read everything and judge the history, load.verify: {gaps_from: bridge_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: bridge_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: bridge_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: bridge_during.acked_after >= 1}
      - {id: two, title: the leader was not the controller, that: bridge_pick.node_id - bridge_control.node_id != 0}
      - {id: shrank, title: the ISR did without one, that: bridge_out.in_sync == 2}
    criteria:
      - {id: side_lost, title: records lost that were acknowledged on its side, that: bridge_side_verify.acked_missing == 0, detail: "${bridge_side_verify.acked} acknowledged, ${bridge_side_verify.offsets}"}
      - {id: side_all, title: violations of any kind on its side, that: bridge_side_verify.violations == 0, detail: "${bridge_side_verify.first_violation}"}
      - {id: whole, title: "until everything is in sync again, ms", that: bridge_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: bridge_epochs.conflicts == 0, detail: "${bridge_epochs.leaders} seen in ${bridge_epochs.views} answers; ${bridge_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: bridge_epochs.regressed == 0, detail: "${bridge_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: bridge_verify.acked_missing == 0, detail: "${bridge_verify.acked} acknowledged, ${bridge_verify.unknown} of unknown outcome, ${bridge_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: bridge_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: bridge_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: bridge_verify.violations == 0, detail: "${bridge_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: bridge_verify.produce_gap_ms < params.gap_max}

  - id: no-majority
    title: "No broker reaches another: nothing is acknowledged, and all goes on afterwards"
    steps:
      - {id: split_one, title: Cut one broker off, network.cut_off: "${cluster.names[0]}"}
      - {id: split_two, title: "Cut another one off, which leaves each alone", network.cut_off: "${cluster.names[1]}"}
      - {id: split_wait, title: Leave it so beyond every lease, run.wait: 4s}
      - {id: split_heal, title: Let everything through again, network.heal: {}}
      - {id: split_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: split_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * 2}"}}
      - {id: split_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: split_two, settle: 5s}}
      - {id: split_quiet, title: "Look at the load while each was alone, leases over", load.during: {load: "${load.id}", step: split_two, skip: 2s, settle: 0s}}
      - {id: split_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: split_verify, title: Read everything and judge the history, load.verify: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: split_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: split_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: split_during.acked_after >= 1}
      - {id: tried, title: sends waited meanwhile, that: split_quiet.in_flight >= 1}
    criteria:
      - {id: acked, title: acknowledgements while no broker reached another, that: split_quiet.acked == 0, detail: "${split_quiet.in_flight} sends waited"}
      - {id: whole, title: "until everything is in sync again, ms", that: split_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: split_epochs.conflicts == 0, detail: "${split_epochs.leaders} seen in ${split_epochs.views} answers; ${split_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: split_epochs.regressed == 0, detail: "${split_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: split_verify.acked_missing == 0, detail: "${split_verify.acked} acknowledged, ${split_verify.unknown} of unknown outcome, ${split_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: split_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: split_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: split_verify.violations == 0, detail: "${split_verify.first_violation}"}

  - id: slow-follower
    title: "The link to a follower is slow and loses: it stays in the ISR, or leaves it, and nobody waits long"
    steps:
      - {id: slow_pick, title: Find a follower, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: slow_link, title: "Slow its link down: 30 ms to 50 ms each way, 2 % lost", network.slow: {broker: "${slow_pick.name}", delay: 30ms, jitter: 20ms, loss_percent: 2}}
      - {id: slow_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: slow_seen, title: Look at the replicas, topic.describe: "${topics.names[0]}"}
      - {id: slow_heal, title: Let everything through again, network.heal: {}}
      - {id: slow_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: slow_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: slow_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: slow_link, settle: 5s}}
      - {id: slow_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: slow_verify, title: Read everything and judge the history, load.verify: {gaps_from: slow_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: slow_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: slow_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: slow_during.acked_after >= 1}
      - {id: slower, title: "the fault slowed acknowledgements down: 99th percentile, ms", that: slow_during.p99_ms > 30}
    criteria:
      - {id: enough, title: replicas in sync with a slow one, that: slow_seen.in_sync >= 2, timed: true}
      - {id: p99, title: "99th percentile of acknowledgement time meanwhile, ms", that: slow_during.p99_ms < params.slow_p99_max, detail: "before ${slow_verify.baseline_p99_ms} ms; in sync ${slow_seen.in_sync}"}
      - {id: whole, title: "until everything is in sync again, ms", that: slow_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: slow_epochs.conflicts == 0, detail: "${slow_epochs.leaders} seen in ${slow_epochs.views} answers; ${slow_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: slow_epochs.regressed == 0, detail: "${slow_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: slow_verify.acked_missing == 0, detail: "${slow_verify.acked} acknowledged, ${slow_verify.unknown} of unknown outcome, ${slow_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: slow_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: slow_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: slow_verify.violations == 0, detail: "${slow_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: slow_verify.produce_gap_ms < params.gap_max}

  - id: frozen-leader
    title: A leader is frozen longer than its lease; thawed, it acknowledges nothing as the leader that it was
    steps:
      - {id: frozen_pick, title: Find a broker that is not the controller, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: frozen_lead, title: Let it lead a topic, topic.move: {name: "${topics.names[0]}", to: "${frozen_pick.node_id}"}}
      - {id: frozen_topic, title: Create a topic for clients that reach this broker alone, topic.create: /default/frozen-side}
      - {id: frozen_own, title: Let it lead that topic as well, topic.move: {name: "${frozen_topic.name}", to: "${frozen_pick.node_id}"}}
      - id: frozen_side
        title: Start the load of those clients
        load.start: {id: frozen-side, topics: "${frozen_topic.kafka_names}", rate: "${params.rate}", only: "${frozen_pick.name}", consume: false}
      - {id: frozen_side_warm, title: See their records acknowledged, load.wait: {load: "${frozen_side.id}", acked: "${params.rate / 2}"}}
      - {id: frozen_pause, title: Freeze it, broker.pause: "${frozen_pick.name}"}
      - id: frozen_taken
        title: Wait until another broker leads the topic
        topic.describe: "${topics.names[0]}"
        until: {that: leader != frozen_pick.node_id, within: 15s}
        otherwise: "the controller fences a broker after a lease of 1.5s without a heartbeat"
      - {id: frozen_status, title: Ask for the status meanwhile, cluster.status: {}}
      - {id: frozen_beside, title: Let the load go on beside it, load.wait: {load: "${load.id}", more: "${params.topics * params.rate * params.hold}"}}
      - {id: frozen_heal, title: Thaw it, broker.unpause: {}}
      - {id: frozen_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: frozen_after, title: Let the load go on, load.wait: {load: "${load.id}", more: "${params.topics * params.rate}"}}
      - {id: frozen_during, title: Look at the load meanwhile, load.during: {load: "${load.id}", step: frozen_pause, settle: 5s}}
      - {id: frozen_side_stop, title: Stop the load on its side, load.stop: {load: "${frozen_side.id}"}}
      - {id: frozen_side_verify, title: Judge what those clients were told, load.verify: {load: "${frozen_side.id}"}}
      - {id: frozen_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: frozen_verify, title: Read everything and judge the history, load.verify: {gaps_from: frozen_pick, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: frozen_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: frozen_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: frozen_during.acked_after >= 1}
      - {id: epoch, title: "the leader epoch grew, so another led", that: frozen_taken.epoch - frozen_lead.epoch_after >= 1}
    criteria:
      - {id: answer, title: "until the status was answered meanwhile, ms", that: frozen_status.took_ms < params.answer_max}
      - {id: side_lost, title: records lost that were acknowledged by it alone, that: frozen_side_verify.acked_missing == 0, detail: "${frozen_side_verify.acked} acknowledged, ${frozen_side_verify.offsets}"}
      - {id: side_all, title: violations of any kind by it alone, that: frozen_side_verify.violations == 0, detail: "${frozen_side_verify.first_violation}"}
      - {id: whole, title: "until everything is in sync again, ms", that: frozen_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: frozen_epochs.conflicts == 0, detail: "${frozen_epochs.leaders} seen in ${frozen_epochs.views} answers; ${frozen_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: frozen_epochs.regressed == 0, detail: "${frozen_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: frozen_verify.acked_missing == 0, detail: "${frozen_verify.acked} acknowledged, ${frozen_verify.unknown} of unknown outcome, ${frozen_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: frozen_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: frozen_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: frozen_verify.violations == 0, detail: "${frozen_verify.first_violation}"}
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: frozen_verify.produce_gap_ms < params.frozen_gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

always:
  - {id: healed, title: Let everything through, network.heal: {}}
  - {id: thawed, title: Thaw every broker, broker.unpause: {}}
