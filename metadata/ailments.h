/* What brokers report in their heartbeats about their own health. */
#pragma once

enum { DAMAGED_REPLICAS_MAX = 1000 }; /* in one heartbeat */
