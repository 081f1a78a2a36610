/* Reads the JAAS file that KAFKA_OPTS names. net/jaas.h parses it.
 * Loop: a DISK loop or the main thread. Memory: from the arena. */
#pragma once
#include "base/io.h"
#include "net/jaas.h"

/* java_options: KAFKA_OPTS, or NULL. As in Kafka, a file that can't be read is an error only when a login needs it. */
struct jaas_file jaas_file_read(struct io *io, const char *java_options, struct arena *a);
