/* weir-quorum-state: the epoch and the vote of this node, on disk beside the metadata log, so that it never votes
 * twice. Kafka's quorum-state has another name and other fields, so neither program can take the other's file for its own.
 *
 *     {"version":1,"epoch":5,"votedServerId":2,"removedIndex":0,"founder":0,"crc32c":"0a1b2c3d"}
 *
 *     votedServerId  Raft's id (metadata/voters.h) of the server that got this node's vote in that epoch; -1: none
 *     removedIndex   the Raft index of the configuration that removed this server from the voters; 0: none did.
 *                    Since then its log holds only committed entries
 *     founder        1: this server began the log together with the other fixed voters (initial_voters.h), and its
 *                    disk was never emptied since
 *     crc32c         of every byte before its comma
 *
 * Loop:   a DISK loop.
 * Full:   the file weir-quorum-state.next is kept between two writes. The next write reuses its space, so an
 *         epoch or a vote can be stored on a full disk.
 * Always: the file is replaced as a whole and is on disk before quorum_state_write() returns. A file that doesn't
 *         read back exactly is damaged and stops the quorum: a node that guessed its vote could vote twice. */
#pragma once
#include "base/io.h"

#define QUORUM_STATE_FILE "weir-quorum-state"

struct quorum_state {
    int32_t epoch;
    int32_t voted_id;
    int64_t removed_index; /* 0: not removed */
    bool founder;
};

void quorum_state_encode(const struct quorum_state *s, struct bytes *out);
/* E_CORRUPT_MESSAGE: not what encode writes. */
enum err quorum_state_decode(struct slice text, struct quorum_state *out);

/* E_NOENT: there is none. */
enum err quorum_state_read(struct io *io, const char *dir, struct quorum_state *out);
enum err quorum_state_write(struct io *io, const char *dir, const struct quorum_state *s);
