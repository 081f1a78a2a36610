/* Keeps the pages of a restore point few, free of unneeded runs, and grouped by topic. A "run" is the batches
 * of one partition within one uploaded object. A "page" is an object that lists up to 32,768 runs. The newest
 * point of a 20 TB cluster has 50 million runs, and the restore of one topic shouldn't have to read the pages
 * of them all.
 *
 * So each page has a "scope" (bucket/format/catalog.h): the first 0, 4 or 8 bits that the ids of all its
 * topics share. New runs go into pages with 0 bits. When a scope has 16 full pages, their runs are divided
 * among the 16 scopes that are 4 bits longer. One topic's runs are then in three scopes, which together have
 * about 50 pages. Each run is written five times in all.
 *
 * A run is "dead" if no partition's backup needs it any more. Each publication of a point or draft looks
 * through the next few pages. It rewrites a page if a quarter of the page's runs are dead, or if some are
 * dead and the page is four hours old.
 *
 * Loop:   a thread of the pool.
 * Memory: the runs of 16 pages, which is 54 MB. A point with few runs needs only the memory of those runs. */
#pragma once
#include "broker/services/backup/draft.h"

enum { SCOPE_STEP_BITS = 4, SCOPE_RUNS_MAX = PAGE_RUNS_MAX << SCOPE_STEP_BITS };

/* Uploads the descriptions of the newly copied batches (d->new_runs) as pages, which are objects that list
 * such descriptions, and adds those pages to d->pages. It also tidies a few older pages. After an error, the
 * caller must close the draft. If object_is_lost() is true for the error, an older page is missing or
 * damaged. */
enum err draft_write_pages(struct draft *d, struct bucket_call *c, struct object_stamp stamp);
