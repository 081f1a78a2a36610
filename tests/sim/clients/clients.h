/* Clients of one node, each on a connection of its own, who keep books (partition_history.h) of what they were told.
 *
 *     maker    produces to one partition: acks 0, 1 or all, idempotent or not, several batches in flight
 *     reader   fetches a topic's partitions with a session and long polls, goes back at times and reads again
 *     admin    creates and deletes topics, asks for metadata, changes settings, deletes records
 *
 * Loop:   one NET loop of the clients' machine, which never fails.
 * Retries: an idempotent maker repeats batches whose result it doesn't know; another gives them up.
 * Always: each answer is compared with the books at once; a contradiction ends the process. */
#pragma once
#include "connection.h"
#include "partition_history.h"

struct clients;

enum { MAKER_FLIGHT = 4, BOOKS_MAX = 12 };

struct clients_tally {
    uint64_t produced, answered, silent, retried, refused, new_ids, duplicates;
    uint64_t fetched, waited, records, sessions, out_of_range, dials;
    uint64_t topics_made, topics_gone, metadata, settings, threads, deleted, offsets, times;
    uint64_t too_early; /* batches refused because the clock of the server lay far behind */
};

struct clients *clients_new(struct sim *s, int node, int server);
struct book *clients_book(struct clients *c, const char *topic, int partition);
/* acks -1, 1, 0. */
void clients_maker(struct clients *c, struct book *b, int16_t acks, bool idempotent);
void clients_reader(struct clients *c, const char *topic);
void clients_admin(struct clients *c);
/* Adds a topic that the clients use. settings: "name=value", separated by commas. The admin client creates it, and
 * tries until it exists. */
void clients_topic(struct clients *c, const char *topic, int partitions, const char *settings);
/* The server is one broker of several. The topics are assigned to it, and the admin client only creates them. The
 * broker may not know them yet, or not lead them. */
void clients_one_of_several(struct clients *c);
/* The topics have `replicas` replicas on the brokers 1 .. brokers, and each client looks for the leader of its
 * partition. Promised records survive the loss of one broker, so the books aren't compared with a single disk. */
void clients_of_cluster(struct clients *c, int brokers, int replicas);
/* Also makes the admin client move replicas between brokers and log directories. */
void clients_move_replicas(struct clients *c);
void clients_start(struct clients *c);
/* The server's wall clock has just changed, by a jump or a new start, and lies `ahead_ms` before that of the clients. */
void clients_clock(struct clients *c, int64_t ahead_ms);
/* From now on the goal is: every maker has `n` batches more answered, every reader has read all from the start to the
 * last promise, the admin has done its round. */
void clients_goal(struct clients *c, int n);
void clients_rest(struct clients *c); /* no goal any more */
bool clients_reached(const struct clients *c);
void clients_say(const struct clients *c); /* prints who hasn't reached it, on standard error */
int clients_books(struct clients *c, struct book **v);
const struct clients_tally *clients_tally(const struct clients *c);
void clients_drop(struct clients *c); /* ends the machine */
