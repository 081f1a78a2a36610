/* Compares the replicas on the nodes' disks with each other, and with what the clients were promised.
 *
 * Checks:
 *   - a replica has every promised record. If it is compacted, it has the newest record of each key, or that key was deleted
 *   - no deleted key comes back
 *   - a producer's batches are in the order sent, without gaps or duplicates */
#pragma once
#include "tests/sim/clients/clients.h"

struct copies;

/* One of the clients' partitions is compacted. */
struct copies *copies_new(struct sim *s, int nodes, struct clients *clients);
void copies_drop(struct copies *c);

/* Call it often. A key counts as deleted when its committed tombstone has been seen on the disk of one replica. */
void copies_note_tombstones(struct copies *c);
/* Fails if a node with intact disks has stored a batch with a wrong CRC. Call it with each of its log lines about damage: a repair would
 * soon remove the evidence. It looks at the topics that the line names. */
void copies_check_crcs(struct copies *c, int node, const char *line);

/* If each partition has three or more replicas with the same end, checks them and returns true. Otherwise it says why not. */
enum { COPIES_WHY = 128 };
bool copies_agree(struct copies *c, char why[COPIES_WHY]);
/* Checks that two replicas of each partition are left without the node `gone`. */
void copies_check_survivors(struct copies *c, int gone);
