/* Tests how the runs of a large restore point are spread over its pages (broker/services/backup/pages.h). */
#include "broker/services/backup/pages.h"
#include "tests/unit/bucket/sample_bucket.h"

enum { TOPICS = 4096, POINTS = 300 };

static void play_points(void)
{
    struct restore_point point = {0};
    struct draft d = {.heap = w.call.heap};
    const struct object_ref index = {object_id_new(w.io, OBJECT_PACK, stamp()), .len = 1};
    struct point_choice choice;
    struct runs *runs;

    for (int i = 0; i < TOPICS; i++)
        vector_add(d.heap, &d.entries)->chain.saved = *vector_add(&w.arena, &point.partitions) =
            (struct point_partition){.topic = {{i / 16, i % 16}}, .end = POINTS, .chain = i + 1};
    for (int offset = 0; offset < POINTS; offset++) {
        for (int i = 0; i < TOPICS; i++)
            *vector_add(d.heap, &d.new_runs) =
                (struct run){offset, offset + 1, .chain = i + 1, .index = index};
        if (offset % 10 == 9)
            CHECK_OK(draft_write_pages(&d, &w.call, stamp()));
    }
    point.pages.v = d.pages.v;
    point.pages.n = d.pages.n;
    for (int i = 0; i < TOPICS; i += TOPICS / 3) {
        point_choice_init(&choice, &w.call, &point, &i, 1);
        CHECK(choice.pages.n < d.pages.n / 3);
        point_choice_drop(&choice);
        CHECK_OK(point_read_runs(&w.call, &point, &i, 1, &w.arena, &runs));
        CHECK_EQ(runs->n, POINTS);
    }
    draft_close(&d);
}

/* Of a million runs, all those of one topic are found in a small part of the pages. */
TEST_LONG(backup_pages, keep_the_runs_of_a_topic_together)
{
    with_bucket(play_points);
}
