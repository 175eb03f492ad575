# Lists of allowed values: no error occurs, and one status does not exist.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - cluster.health:
    until: status == "healthy"
    expect: status in ["healthy", "ok"]
  - load.stop:
    expect: 'all(given_up_with, # == "MESSAGE_TOO_LARGE")'
