/* Everything that clients and the disk say about one partition, and the judgement whether all of it can be true.
 * Each record's value is a number, unique in its partition, followed by bytes that depend on it.
 * Always: an offset has one content, and a number one offset;
 *         what was promised (answered, or shown to a reader) is on the disk after a crash of the process, and after a power cut
 *         if it was promised as durable;
 *         a record keeps its time, and no record contradicts an earlier answer of ListOffsets (struct claim).
 * A contradiction ends the process by JUDGE(). */
#pragma once
#include "base/mem.h"
#include "tests/sim/sim.h"

enum promise { SUPPOSED, PROMISED, PROMISED_DURABLE };
enum { CLAIMS_MAX = 64, LEADER_EPOCHS_MAX = 1024 };

/* An answer of ListOffsets: no record below `below` has this time or a later one. */
struct claim {
    int64_t time;
    int64_t below;
};

/* What brokers said in one leader epoch. */
struct epoch_told {
    int64_t committed; /* the largest high watermark */
    int64_t end;       /* the smallest end of the log that its leader told, + 1; 0: none */
};

struct book {
    char topic[16];
    int partition;
    bool durable;     /* what is promised now survives the power */
    bool trimmed;     /* records are deleted on purpose: the front may be missing */
    bool stamped;     /* records have the server's time: LogAppendTime */
    bool compacted;   /* records have keys, and only the newest of each has to stay */
    int era;          /* number of power cuts; each may have lost records at the end that weren't promised */
    uint32_t numbers; /* given out so far; the first is 1 */
    uint32_t *at;     /* by offset: number, 0 unknown */
    uint8_t *kept;    /* by offset: enum promise */
    int64_t *where;   /* by number: offset + 1 */
    int64_t *when;    /* by offset: timestamp + 1, 0 unknown */
    struct claim claims[CLAIMS_MAX];
    struct epoch_told epochs[LEADER_EPOCHS_MAX];
    int n_claims; /* since the last crash; the newest CLAIMS_MAX are kept */
    int64_t offsets_room;
    uint32_t numbers_room;
    int64_t promised_end; /* the offset after the last promised one */
};

void book_init(struct book *b, const char *topic, int partition);
void book_drop(struct book *b);
uint32_t book_number(struct book *b); /* a new one */
/* The value of a number: text and filler, from 20 to some thousand bytes. */
size_t book_value(const struct book *b, uint32_t number, uint8_t *to, size_t room);
enum { BOOK_VALUE_MAX = 4096 };
uint32_t book_number_of(const struct book *b, struct slice value); /* judges every byte of it */
/* The key of a number's record where the topic is compacted: some come again and again, the others once. */
static inline uint32_t book_key(uint32_t number)
{
    return number % 4 ? number % 16 : number;
}
/* The record with this number was seen at this offset. */
void book_met(struct book *b, int64_t offset, uint32_t number, enum promise how);
void book_timed(struct book *b, int64_t offset, int64_t timestamp); /* of a record that was met */
int64_t book_time(const struct book *b, int64_t offset);            /* -1: not read yet */
/* No record below `below` has this time or a later one. */
void book_claim(struct book *b, int64_t time, int64_t below);
/* In that leader epoch a broker had this high watermark. */
void book_committed(struct book *b, int32_t leader_epoch, int64_t high_watermark);
/* The leader of that epoch said that the log ends at `end`. It knows everything that committed in earlier epochs, but
 * perhaps nothing of later ones. One reader asks, one question at a time. */
void book_ended(struct book *b, int32_t leader_epoch, int64_t end);
/* After a crash, before the next start: reads the partition's segments in every /data/<n>. Returns the log's end.
 * *torn: invalid bytes follow it. */
int64_t book_judge_disk(struct book *b, struct sim *s, int node, int n_dirs, bool power, bool *torn);
