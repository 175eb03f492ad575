# The second follower is not the first.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - broker.pause: follower
    id: frozen
    while:
      - broker.kill: follower
        expect: broker != frozen.broker
        for: 200ms
