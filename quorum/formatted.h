/* The first voters of a new quorum with kraft.version 1, as `weir format` wrote them. The file has Kafka's name
 * and format, and lies in the directory of the metadata log:
 *
 *     __cluster_metadata-0/00000000000000000000-0000000000.checkpoint
 *         control batch   SnapshotHeader
 *         control batch   KRaftVersion 1, KRaftVoters: the node id, directory and address of each voter
 *         control batch   SnapshotFooter
 *
 * The file isn't a snapshot of the metadata: loading and deleting snapshots skip it. Once the log exists, the log
 * says who votes.
 * Loop: a DISK loop. Memory: plain structs, nothing to free. */
#pragma once
#include "base/io.h"
#include "metadata/voters.h"

enum { FORMATTED_HOST_MAX = 255 };

struct formatted_voter {
    int32_t node;
    struct uuid directory_id;
    char host[FORMATTED_HOST_MAX + 1];
    uint16_t port;
};
struct formatted {
    struct formatted_voter v[VOTERS_MAX];
    int n; /* 0: no file names voters; they come from the settings, or this node observes until it is added */
};

/* True if this node, with this directory, is one of the initial voters. */
bool formatted_has_voter(const struct formatted *f, int32_t node, const struct uuid *directory_id);
/* Writes the file durably. dir: metadata.log.dir, which must exist. listener: the name of the voters' controller listener. */
enum err formatted_write(struct io *io, const char *dir, const char *listener, const struct formatted *f);
/* out->n is 0 if there is no such file. E_MALFORMED, E_CORRUPT_MESSAGE, E_TRUNCATED, E_UNSUPPORTED_VERSION: it is damaged, or
 * it wasn't written by a formatter. */
enum err formatted_read(struct io *io, const char *dir, struct formatted *out);
