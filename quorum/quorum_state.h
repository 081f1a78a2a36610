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
#include "metadata/voters.h"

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

/* ---- Kafka's quorum-state ----
 *
 * Kafka may start on this directory at any time. Without its quorum-state it takes the epoch from the end of the log, and would vote
 * again in a later epoch in which weir has voted. So from a vote until the log has a batch of that epoch, weir keeps this file:
 *
 *     {"writtenBy":"weir","leaderId":-1,"leaderEpoch":6,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
 *
 * leaderEpoch is the first epoch in which Kafka may vote.
 * Kafka ignores writtenBy, and writes the file again without it at each start. That shows who has run here last. */

#define KAFKA_STATE_FILE "quorum-state"

enum kafka_state_owner { KAFKA_STATE_NONE, KAFKA_STATE_WEIR, KAFKA_STATE_KAFKA, KAFKA_STATE_TAKEOVER };
enum err kafka_state_owner(struct io *io, const char *dir, enum kafka_state_owner *out);
/* Creates weir-kafka-state.next, if it can. That file holds the space that kafka_state_write() needs on a full disk. */
void kafka_state_reserve_space(struct io *io, const char *dir);
/* Keeps Kafka from voting and leading in `epoch` and before. The file is on disk when it returns. */
enum err kafka_state_write(struct io *io, const char *dir, int32_t epoch);
/* Doesn't sync: a file that is back after a power cut only makes Kafka skip an epoch. */
enum err kafka_state_remove(struct io *io, const char *dir);

/* By running `weir migrate take-over`, the operator permits weir to change Kafka's files. The command stores this permission as the first
 * field of quorum-state, where it stays until the takeover ends (takeover.h):
 *
 *     {"takeOver":{"without":[3],"voters":[{"voterId":1},{"voterId":2},{"voterId":3}]},"leaderId":-1,"leaderEpoch":6,…}
 *
 *     without  the voters that the operator has declared gone. The takeover doesn't wait for a response from their addresses
 *     voters   Kafka's field currentVoters: the controller.quorum.voters with which Kafka ran. Empty in a dynamic quorum
 *
 * Kafka drops this field too. So after each start of Kafka, the operator must run the command again. */
struct takeover_permission {
    int n_without;
    int32_t without[VOTERS_MAX];
    int n_voters;
    int32_t voters[VOTERS_MAX];
};
/* Like kafka_state_write(), with the field takeOver instead of writtenBy. */
enum err kafka_state_permit(struct io *io, const char *dir, int32_t epoch,
                            const struct takeover_permission *permission);
/* Reads a file of KAFKA_STATE_KAFKA or KAFKA_STATE_TAKEOVER. *epoch is the last one in which this node may have voted. */
enum err kafka_state_read(struct io *io, const char *dir, int32_t *epoch,
                          struct takeover_permission *permission);
