/* Reads a voter's directory from its simulated disk, without any code of the quorum or the log engine. It may be called anywhere and
 * takes no virtual time. */
#pragma once
#include "proto/batch.h"
#include "tests/sim/sim.h"

#define QUORUM_DIR "meta"
#define QUORUM_LOG QUORUM_DIR "/__cluster_metadata-0"

/* qdisk_batches() calls visit() for the log's batches in order. It stops and returns true at a torn batch or a gap. */
typedef void (*qdisk_each)(void *arg, const struct batch_view *v);
bool qdisk_batches(struct sim *s, int node, qdisk_each visit, void *arg);
/* The same from an offset on. It is faster, because it doesn't verify the checksums of earlier batches. */
void qdisk_batches_from(struct sim *s, int node, int64_t from, qdisk_each visit, void *arg);
/* The offset of the newest checkpoint; -1: there is none. */
int64_t qdisk_checkpoint(struct sim *s, int node);
/* The content of weir-quorum-state; epoch 0: there is no such file. */
struct qdisk_state {
    int32_t epoch, voted; /* a server id; -1: none */
};
struct qdisk_state qdisk_state(struct sim *s, int node);
