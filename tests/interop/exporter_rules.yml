# Rules for Prometheus' JMX exporter, for test_kafka_metrics.py. They name each MBean that the test compares as Strimzi's rules do:
# the domain, the type and the name in lower case, where "PerSec" becomes _total, and "Percent" becomes _percent.
lowercaseOutputName: true
includeObjectNames: ["kafka.*:*"]
rules:
  - {pattern: 'kafka.server<type=raft-metrics><>current-state: (\w+)', name: kafka_server_raftmetrics_current_state, type: UNTYPED,
     value: 1, labels: {current_state: $1}}
  - {pattern: 'kafka.server<type=raft-metrics><>([\w-]+):', name: kafka_server_raftmetrics_$1, type: GAUGE}
  - {pattern: 'kafka.server<type=socket-server-metrics, listener=(\w+), networkProcessor=(\d+)><>connection-count:',
     name: kafka_server_socket_server_metrics_connection_count, type: GAUGE, labels: {listener: $1, networkProcessor: $2}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+Idle)Percent><>(Value|MeanRate):', name: kafka_$1_$2_$3_percent, type: GAUGE}

  # Meters
  - {pattern: 'kafka.network<type=RequestMetrics, name=RequestsPerSec, request=(\w+), version=(\d+)><>Count:',
     name: kafka_network_requestmetrics_requests_total, type: COUNTER, labels: {request: $1, version: $2}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)PerSec, topic=([\w.-]+)><>Count:', name: kafka_$1_$2_$3_total, type: COUNTER, labels: {topic: $4}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)PerSec><>Count:', name: kafka_$1_$2_$3_total, type: COUNTER}

  # Timers
  - {pattern: 'kafka.network<type=RequestMetrics, name=TotalTimeMs, request=(\w+)><>Count:',
     name: kafka_network_requestmetrics_totaltimems_count, type: COUNTER, labels: {request: $1}}
  - {pattern: 'kafka.network<type=RequestMetrics, name=TotalTimeMs, request=(\w+)><>(\d+)thPercentile:',
     name: kafka_network_requestmetrics_totaltimems, type: GAUGE, labels: {request: $1, quantile: 0.$2}}
  - {pattern: 'kafka.log<type=LogFlushStats, name=(\w+)><>Count:', name: kafka_log_logflushstats_$1_count, type: COUNTER}

  # Gauges
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+), topic=([\w.-]+), partition=(\d+)><>Value:', name: kafka_$1_$2_$3, type: GAUGE,
     labels: {topic: $4, partition: $5}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+), (clientId|delayedOperation)=(\w+)><>Value:', name: kafka_$1_$2_$3, type: GAUGE, labels: {$4: $5}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=([\w-]+)><>Value:', name: kafka_$1_$2_$3, type: GAUGE}
