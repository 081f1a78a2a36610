/* What this folder needs of JSON besides json_text.h. Results point into the text. */
#pragma once
#include "sql/types/json_text.h"

/* Returns the payload of Kafka Connect's envelope {"schema":…,"payload":…}, or else the text itself. */
struct slice sql_json_payload(struct arena *a, struct slice text);
