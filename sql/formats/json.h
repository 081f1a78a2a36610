/* The helper for JSON that the formats need besides json_scan.h. Its result points into the given text. */
#pragma once
#include "base/text/json_scan.h"

/* Returns the payload of Kafka Connect's envelope {"schema":…,"payload":…}, or else the text itself. */
struct slice sql_json_payload(struct arena *a, struct slice text);
