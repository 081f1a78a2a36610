/* Checks that Kafka could start on the files of log_world.h as they are now:
 *  1. partition.metadata and leader-epoch-checkpoint are whole or missing. After a kill, a log with records has partition.metadata.
 *  2. The segments that Kafka doesn't recover have only valid batches, and indexes without a partial or wrong row.
 *  3. After a kill, Kafka ends up with the leader epoch of every batch. */
#pragma once
#include "base/io.h"

void check_kafka_rules(struct io *io, bool after_power_cut);
