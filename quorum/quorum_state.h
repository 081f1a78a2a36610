/* Stores this node's Raft epoch and vote in the file weir-quorum-state, beside the metadata log, so that the
 * node never votes twice in one epoch. Kafka's file for this purpose, quorum-state, has another name and
 * other fields, so neither program can take the other's file for its own.
 *
 *     {"version":1,"epoch":5,"votedServerId":2,"removedIndex":0,"founder":0,"crc32c":"0a1b2c3d"}
 *
 *     votedServerId  Raft's id (metadata/voters.h) of the server that got this node's vote in that epoch; -1 if none did
 *     removedIndex   the Raft index of the entry that removed this server from the voters; 0 if none did.
 *                    Since its removal, the server's log holds only committed entries
 *     founder        1 if this server began the log together with the other fixed voters (initial_voters.h), and its
 *                    disk has never been emptied since
 *     crc32c         the checksum of all bytes before the comma that precedes this field
 *
 * Loop:   a DISK loop.
 * Full:   the file weir-quorum-state.next is kept between two writes. The next write reuses that file's
 *         space, so an epoch or a vote can be stored on a full disk.
 * Always: the file is replaced as a whole, and is on disk before quorum_state_write() returns. A file that
 *         doesn't read back exactly is damaged, and stops the quorum, because a node that guessed its vote
 *         could vote twice. */
#pragma once
#include "base/io.h"
#include "metadata/voters.h"

#define QUORUM_STATE_FILE "weir-quorum-state"

struct quorum_state {
    int32_t epoch;
    int32_t voted_id;
    int64_t removed_index; /* the Raft index of the entry that removed this node from the voters, or 0 */
    bool founder;
};

void quorum_state_encode(const struct quorum_state *s, struct bytes *out);
/* Parses the text of weir-quorum-state. Returns E_CORRUPT_MESSAGE unless the text is exactly what
 * quorum_state_encode() writes. */
enum err quorum_state_decode(struct slice text, struct quorum_state *out);

/* Reads weir-quorum-state from `dir`. Returns E_NOENT if there is no such file. */
enum err quorum_state_read(struct io *io, const char *dir, struct quorum_state *out);
enum err quorum_state_write(struct io *io, const char *dir, const struct quorum_state *s);

/* ---- Kafka's quorum-state ----
 *
 * An operator may start Kafka on this directory at any time. Without a file quorum-state, Kafka takes its
 * epoch from the end of the log. If weir has voted in a later epoch than that, Kafka could vote a second time
 * in that epoch. So from a vote until the log has a batch of the vote's epoch, weir keeps a quorum-state in
 * Kafka's format:
 *
 *     {"writtenBy":"weir","leaderId":-1,"leaderEpoch":6,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
 *
 * leaderEpoch is the first epoch in which Kafka may vote. Kafka ignores writtenBy, and rewrites the file
 * without that field at each start. So the field shows which program has run here last. */

#define KAFKA_STATE_FILE "quorum-state"

enum kafka_state_owner { KAFKA_STATE_NONE, KAFKA_STATE_WEIR, KAFKA_STATE_KAFKA, KAFKA_STATE_TAKEOVER };
enum err kafka_state_owner(struct io *io, const char *dir, enum kafka_state_owner *out);
/* Creates the file weir-kafka-state.next, if possible. That file holds the disk space that
 * kafka_state_write() needs on a full disk. */
void kafka_state_reserve_space(struct io *io, const char *dir);
/* Writes Kafka's file quorum-state, so that a Kafka that starts on this directory neither votes nor leads in
 * `epoch` or an earlier epoch. The file is on disk when the function returns. */
enum err kafka_state_write(struct io *io, const char *dir, int32_t epoch);
/* Does the work of both quorum_state_write() and kafka_state_write(), for the epoch of `s`. The two files
 * share their syncs: one for the contents, and one for the directory. After E_FULL or E_FILES, the two
 * separate functions may still succeed, because they need only one spare file and one file descriptor. */
enum err quorum_state_write_with_kafka_state(struct io *io, const char *dir, const struct quorum_state *s);
/* Removes Kafka's file quorum-state, without a sync. If the file is back after a power cut, it only makes
 * Kafka skip an epoch. */
enum err kafka_state_remove(struct io *io, const char *dir);

/* The operator's permission for weir to change the files of a Kafka controller. The command `weir migrate
 * take-over` stores this permission as the first field of Kafka's file quorum-state, where it stays until the
 * takeover ends (takeover.h):
 *
 *     {"takeOver":{"without":[3],"voters":[{"voterId":1},{"voterId":2},{"voterId":3}]},"leaderId":-1,"leaderEpoch":6,…}
 *
 *     without  the voters that the operator has declared gone. The takeover doesn't wait for a response from their addresses
 *     voters   Kafka's field currentVoters: the controller.quorum.voters with which Kafka ran. Empty in a dynamic quorum
 *
 * Kafka drops the field takeOver when it starts. So after each start of Kafka, the operator must run the
 * command again. */
struct takeover_permission {
    int n_without;
    int32_t without[VOTERS_MAX];
    int n_voters;
    int32_t voters[VOTERS_MAX];
};
/* Like kafka_state_write(), but writes the operator's permission for a takeover (the field takeOver) instead
 * of the field writtenBy. */
enum err kafka_state_permit(struct io *io, const char *dir, int32_t epoch,
                            const struct takeover_permission *permission);
/* Reads a file quorum-state that Kafka has written, or that has a permission for a takeover. *epoch gets the
 * last epoch in which this node may have voted. */
enum err kafka_state_read(struct io *io, const char *dir, int32_t *epoch,
                          struct takeover_permission *permission);
