/* Factors for converting units of time. Event loops count in nanoseconds (io.h). Kafka's protocol and
 * settings count in milliseconds. */
#pragma once
#include <stdint.h>

#define NS_PER_US INT64_C(1000)
#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S  INT64_C(1000000000)
