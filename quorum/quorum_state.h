/* quorum-state: the epoch and the vote of this node, on disk beside the metadata log, so that it never votes
 * twice.
 *
 *     {"leaderId":2,"leaderEpoch":5,"votedId":2,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAQ",
 *      "data_version":1,"removedIndex":0,"founder":0,"crc32c":"0a1b2c3d"}
 *
 * One line with Kafka's fields of version 1 in Kafka's order. Ids are raft's server ids (voters.h); -1 means
 * none. Three fields are ours, and Kafka's reader ignores them:
 *
 *     crc32c         of every byte before its comma
 *     removedIndex   the raft index of the configuration that removed this server from the voters; 0: none did.
 *                    Since then its log holds only committed entries
 *     founder        1: this server began the log together with the other fixed voters (initial_voters.h), and its
 *                    disk was never emptied since
 *
 * Loop:   a DISK loop.
 * Full:   the file quorum-state.next is kept between two writes. The next write reuses its space, so an epoch or
 *         a vote can be stored on a full disk.
 * Always: the file is replaced as a whole and is on disk before quorum_state_write() returns. A file that doesn't
 *         read back exactly is damaged and stops the quorum: a node that guessed its vote could vote twice. */
#pragma once
#include "base/io.h"
#include "proto/uuid.h"

struct quorum_state {
    int32_t leader_id;
    int32_t leader_epoch;
    int32_t voted_id;
    struct uuid voted_directory_id;
    int64_t removed_index; /* 0: not removed */
    bool founder;
};

void quorum_state_encode(const struct quorum_state *s, struct bytes *out);
/* E_CORRUPT_MESSAGE: not what encode writes. */
enum err quorum_state_decode(struct slice text, struct quorum_state *out);

/* E_NOENT: there is none. */
enum err quorum_state_read(struct io *io, const char *dir, struct quorum_state *out);
enum err quorum_state_write(struct io *io, const char *dir, const struct quorum_state *s);
