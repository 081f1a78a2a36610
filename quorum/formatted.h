/* Writes and reads the file in which `weir format` names the first voters of a new quorum with kraft.version
 * 1 (KIP-853). The file has Kafka's name and format, and lies in the directory of the metadata log:
 *
 *     __cluster_metadata-0/00000000000000000000-0000000000.checkpoint
 *         control batch   SnapshotHeader
 *         control batch   KRaftVersion 1, KRaftVoters: the node id, directory and address of each voter
 *         control batch   SnapshotFooter
 *
 * Despite its name, the file isn't a snapshot of the metadata, so the code that loads and deletes snapshots
 * skips it. Once the log exists, the log says who the voters are.
 *
 * Loop:   a DISK loop, because the calls block.
 * Memory: plain structs, nothing to free. */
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
    /* The number of voters. It is 0 if no file names voters: then the voters come from the settings, or this
     * node is an observer until it is added. */
    int n;
};

/* True if this node, with this directory, is one of the initial voters. */
bool formatted_has_voter(const struct formatted *f, int32_t node, const struct uuid *directory_id);
/* Writes the file with the first voters, and syncs it. `dir` is metadata.log.dir, which must exist.
 * `listener` is the name of the voters' controller listener. */
enum err formatted_write(struct io *io, const char *dir, const char *listener, const struct formatted *f);
/* Reads the file with the first voters. If there is no such file, out->n is 0. E_MALFORMED,
 * E_CORRUPT_MESSAGE, E_TRUNCATED and E_UNSUPPORTED_VERSION mean that the file is damaged, or wasn't written
 * by a format command. */
enum err formatted_read(struct io *io, const char *dir, struct formatted *out);
