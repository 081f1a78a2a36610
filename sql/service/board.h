/* Where the members of a group find their last assignment: one record in the topic of reports, under the key "#assignment <group>".
 *
 * Always: each member acts on what it derives from the last record, and the member with the lowest id writes that if it differs. So no member
 *         waits for another, and members that disagree for a moment agree once they have read the same record. */
#pragma once
#include "sql/running/reporter.h"
#include "sql/service/assignment.h"

/* The arguments must outlive the board. */
struct sql_board;
struct sql_board *sql_board_new(struct heap *heap, struct sql_cluster *c, struct sql_reporter *reporter,
                                const char *service_id, const char *group);
void sql_board_drop(struct sql_board *b);

/* Takes the records that have arrived. The first call waits for the topic's end; later ones keep the last assignment during an outage. */
bool sql_board_read(struct sql_board *b, struct arena *a, struct sql_assignment *last, struct sql_error *e);
/* Writes the assignment, if that is the task of this member and the topic has another. It doesn't wait. */
void sql_board_post(struct sql_board *b, const char *member_id, const struct sql_assignment *next);
