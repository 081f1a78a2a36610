/* Keeps the pages of a restore point few, free of dead runs, and sorted by topic. A page lists up to 32,768 runs, and the newest point of
 * a 20 TB cluster has 50 million. The restore of one topic shouldn't have to read them all.
 *
 * So each page has a scope (bucket/format/catalog.h): the first 0, 4 or 8 bits that the ids of its topics share. New runs go into pages
 * with 0 bits. When a scope has 16 full pages, their runs move into the 16 scopes below it. One topic's runs are then in three scopes,
 * which have about 50 pages, and each run is written five times in all.
 *
 * A run is dead if no series needs it. Each publication looks through the next few pages, and writes a page again if a quarter of its runs are dead, or if it has some and is four hours old.
 *
 * Loop:   a thread of the pool.
 * Memory: the runs of 16 pages, which is 54 MB; for a point with few runs, only those. */
#pragma once
#include "broker/services/backup/draft.h"

enum { SCOPE_STEP_BITS = 4, SCOPE_RUNS_MAX = PAGE_RUNS_MAX << SCOPE_STEP_BITS };

/* Moves d->new_runs into d->pages. After an error the draft must be closed. If object_is_lost() holds for the error, a page is lost. */
enum err draft_write_pages(struct draft *d, struct bucket_call *c, struct object_stamp stamp);
