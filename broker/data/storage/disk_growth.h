/* Decides which topics have caused most of a disk's recent growth. Such a topic "floods" the disk, and is
 * refused in the disk's last space (last_space.h). The functions are pure; flood_watch.h carries out their
 * decisions.
 *
 * 1. Logs breathe: retention, compaction and DeleteRecords remove bytes, and producers soon write as many
 *    again. A breath is neither growth nor room.
 *    - A log grows only when produced records take it beyond its peak size. If the log then falls further
 *      below its peak than before, that much of its growth was only a breath, and is taken back.
 *    - The space between a log's size and its peak is "held" for the log, and doesn't count as room. So is
 *      the space of the indexes that the log had at its peak.
 *    - A log holds at most what its producers have written in the last one or two periods. A period is a
 *      little longer than the time between two retention passes. So whatever more an operator frees is room
 *      at once. The logs of a refused topic hold nothing.
 * 2. "Recent" is measured in bytes: it means about the last third of a last space that the disk has gained.
 *    This amount is the window. Newer growth pushes older growth out of the window, so the rule works alike
 *    for a disk that fills in seconds and in days. Without newer growth, old growth fades within a day or
 *    two.
 * 3. What other programs write to the disk, and what replicas copy to catch up, belongs to no topic. But it
 *    pushes older growth out of the window, so that no topic is blamed for the space that it takes.
 * 4. A topic is large if it has more than a fifth of the window. The large topics flood the disk if together
 *    they have more than half of the window. An internal topic never floods. No topic has more of the window than
 *    it has bytes on the disk, although each restart may take one of its breaths for growth.
 * 5. A topic that is refused stays refused while the disk is in its last space, although the topic has
 *    stopped growing. Rule 4 then applies to the remaining topics. So each further flooder gets about a
 *    quarter of the last space.
 *
 * For example, a disk of 2 TB has a last space of 10 GB, and a window of 3.3 GB. A topic that grows alone
 * floods that disk after 2.3 GB.
 *
 * Memory: one entry for each topic that has grown recently. */
#pragma once
#include "base/containers/map.h"

struct log_growth {
    int64_t produced; /* the log's owner adds each append here, except for copies of old records */
    int64_t peak;
    int64_t depth;  /* how far the log has been below its peak */
    int64_t held;   /* the bytes that the log is expected to fill again */
    int64_t period; /* of the last sample */
    /* The bytes that were produced in that period, and in the period before it. */
    int64_t in_period, in_last_period;
    double space_per_byte; /* of the log's size, when the log was last at its peak */
};

struct log_sample {
    int64_t size, segment_bytes;
    int64_t space;   /* on the disk, with the log's indexes */
    int64_t period;  /* from log_growth_period() */
    bool is_refused; /* the log's topic */
};

/* Returns the number of the period that includes the time `ms` (rule 1). */
int64_t log_growth_period(int64_t ms, int64_t retention_check_ms);
/* Returns true if log_growth_take() would return 0, and the log holds nothing. */
bool log_growth_is_idle(const struct log_growth *g);
/* Returns the bytes by which the log has grown since the last call, and updates g->held (rule 1). The result
 * is negative if growth is taken back. */
int64_t log_growth_take(struct log_growth *g, struct log_sample now);

struct topic_growth {
    /* The caller sets these three fields before each disk_growth_judge(), which clears them. */
    int64_t new_bytes; /* the sum of log_growth_take() over the topic's logs on the disk */
    int64_t size;      /* of those logs; or more, if the caller doesn't know */
    bool is_present;   /* false if the disk has no log of the topic any more */

    double bytes;        /* the topic's part of the window */
    int64_t grew_ms;     /* when the topic has last grown */
    int64_t bytes_per_s; /* the topic's growth; for a refused topic, its growth before the refusal */
    bool floods;
    bool is_refused;
    char name[];
};

struct disk_sample {
    int64_t ms;       /* by a monotonic clock */
    int64_t room;     /* the bytes that appends may still use */
    int64_t total;    /* the disk's size */
    int64_t appended; /* counts the bytes of all appends to the disk's logs, including copies */
    int64_t copied;   /* counts only the copies */
    int64_t held;     /* the part of `room` that the disk's logs hold (rule 1) */
};
/* Returns how many bytes are left before the disk's last space begins. In the last space, that is negative. */
int64_t disk_room_above_last_space(const struct disk_sample *s);

struct disk_growth {
    struct map topics; /* name → struct topic_growth */
    struct disk_sample last;
    double bytes, ms; /* the growth in the window, and the time that this growth has taken */
};

void disk_growth_init(struct disk_growth *d, struct heap *heap, uint64_t seed, struct disk_sample first);
void disk_growth_drop(struct disk_growth *d);
/* Returns the topic's entry, which is added if there is none. */
struct topic_growth *disk_growth_topic(struct disk_growth *d, struct slice name);
/* disk_growth_save() appends to `to` what the broker must remember across a restart, and
 * disk_growth_load() reads such a text. Otherwise each restart would give a flooder another quarter of the
 * last space. The text is empty while the disk is more than a window away from its last space. It begins
 * that early because a broker may crash right after its first refusal.
 *
 * The first line is the format's version, 0. Each further line has a topic's name and a letter, with a space
 * between them. The letter is R for a refused topic, and otherwise says how many sixteenths of the window the
 * topic has: a is none, b is one, and so on. So the text seldom changes. Other lines are ignored. */
void disk_growth_save(const struct disk_growth *d, struct bytes *to);
void disk_growth_load(struct disk_growth *d, struct slice text);
/* Adds the growth since the last sample to the window, and decides which topics flood the disk and which are
 * refused. `may_refuse` is log.flood.protection.enable. */
void disk_growth_judge(struct disk_growth *d, struct disk_sample now, bool may_refuse);
int64_t disk_growth_window(int64_t total);
/* Returns how long the disk's room lasts if the disk goes on growing as it has recently. */
int64_t disk_growth_seconds_left(const struct disk_growth *d);
