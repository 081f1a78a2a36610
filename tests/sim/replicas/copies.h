/* Compares the replicas on the nodes' disks with each other, and with what the clients were promised.
 *
 * Checks:
 *   - a replica has every promised record. If it is compacted, it has the newest record of each key, or that key was deleted
 *   - no deleted key comes back
 *   - a producer's batches are in the order sent, without gaps or duplicates */
#pragma once
#include "tests/sim/clients/clients.h"

struct copies;

/* One of the clients' partitions is compacted. `tombstones_expire` requires that no replica moves. */
struct copies *copies_new(struct sim *s, int nodes, struct clients *clients, bool tombstones_expire);
void copies_drop(struct copies *c);

/* Call it often. A replica that lags may miss a tombstone and keep its key, in Kafka too. So a key counts as deleted only when its
 * tombstone has been seen on the disks of all replicas. One that is put back, with its manifest and the checkpoint, lags again. */
void copies_note_tombstones(struct copies *c);
/* Fails if a node with intact disks has stored a batch with a wrong CRC. Call it with each of its log lines about damage: a repair would
 * soon remove the evidence. It looks at the topics that the line names. */
void copies_check_crcs(struct copies *c, int node, const char *line);

/* If each partition has three or more replicas with the same end, checks them and returns true. Otherwise it says why not. */
enum { COPIES_WHY = 128 };
bool copies_agree(struct copies *c, char why[COPIES_WHY]);
/* Checks that two replicas of each partition are left without the node `gone`. */
void copies_check_survivors(struct copies *c, int gone);
