/* Reads the JAAS file that the environment variable KAFKA_OPTS names. net/jaas.h parses the file.
 *
 * Loop:   reading blocks, so use a DISK loop or the main thread.
 * Memory: the result is allocated from the arena. */
#pragma once
#include "base/io.h"
#include "net/jaas.h"

/* Reads the JAAS file that `java_options` names. `java_options` is the value of KAFKA_OPTS, or NULL. A read
 * error is only stored in the result. As in Kafka, it is reported only when a login needs the file. */
struct jaas_file jaas_file_read(struct io *io, const char *java_options, struct arena *a);
