/* Transactional clients, and the books of what they were told.
 *
 *     writers    write to both partitions of `made` in transactions that they commit, abort, or leave open
 *     pipes      two with one transactional id, of which the last that began may write: each record of `made` goes into `copied`,
 *                in one transaction with the offset up to which it was read
 *     a reader   reads `made` with read_committed all the time
 *
 * Some speak the protocol of transaction.version 2, others that of version 1.
 *
 * Judges:
 *   - a record is read only if its transaction may have been committed
 *   - in the end each transaction is there as a whole or not at all, once and in order, and is there if its commit was answered
 *   - `copied` holds what `made` holds, in the same order
 *   - no transaction stays open: readers get to the end of both topics */
#pragma once
#include "tests/sim/clients/caller.h"

struct tclients;

struct tclients_tally {
    uint64_t committed, aborted, left_open, unknown, fenced, copied, read;
};

struct tclients *tclients_new(struct sim *s, int node, int servers);
void tclients_rest(struct tclients *t, bool rest); /* writers end what they have begun, and begin nothing */
/* They rest, and the reader and a pipe have got to the end. */
bool tclients_settled(void *tclients);
void tclients_say(const struct tclients *t); /* on standard error */
/* Reads everything from the start and judges it; then tclients_judged(). */
void tclients_judge(struct tclients *t);
bool tclients_judged(void *tclients);
const struct tclients_tally *tclients_tally(const struct tclients *t);
void tclients_drop(struct tclients *t); /* ends the machine */
