/* Collects the problems ("findings") that diagnosis.c detects, and turns them into sentences with the
 * templates of findings.def.
 *
 * A finding is listed either at the top level, as a "cause", or below a cause, as an "effect". For example,
 * the cause "broker 2 is down" has the effect that 40 partitions lack a replica.
 *
 * Loop:   any.
 * Memory: results are allocated from the examination's arena. */
#pragma once
#include "cluster/diagnosis.h"

enum { NAMED_MAX = 5 }; /* The most brokers, topics or disks that one sentence lists by name. */

#define NO_FINDING FINDING_KINDS

struct examination {
    struct arena *arena;
    const struct view *view;
    /* The problems that are listed at the top level, and not as effects of other problems, indexed by
     * finding_id. If an element's `what` is NULL, the cluster doesn't have that problem. */
    struct finding causes[FINDING_KINDS];
    /* For each broker, in the order of view.brokers, the problem that explains why the broker's replicas may
     * be missing, such as that the broker is down. NO_FINDING if there is none. */
    enum finding_id *broker_causes;
};

/* The brokers, topics or disks that a finding is about. */
struct subjects {
    int n;
    struct slice v[FINDING_NAMES_MAX];
};
void subject_add(struct subjects *s, struct slice name);
#define SUBJECT_PRINTF(x, s, ...) subject_add(s, SLICE(arena_printf((x)->arena, __VA_ARGS__)))
/* Lists the names for a sentence, as in "a", "a and b", "a, b and c", or "a, b, c, d, e and 7 more". */
const char *subjects_text(struct arena *a, const struct subjects *s);
/* Lists the names after a noun in the singular or plural, as in "topic a" or "topics a and b". */
const char *subjects_with_noun(struct arena *a, const char *noun, const struct subjects *s);
struct view_names subjects_copy(struct arena *a, const struct subjects *s);

/* The values for the placeholders in a finding's text. findings.def describes the placeholders. */
struct values {
    int n;
    const char *names, *detail;
};

/* Adds the problem `id` to the diagnosis as an effect of the problem `cause`, which must have been added
 * before. If `cause` is NO_FINDING, the problem is added at the top level. */
struct finding *add_finding(struct examination *x, enum finding_id cause, enum finding_id id,
                            struct values values);
/* Adds the problem `id` about the brokers, topics or disks in `s` to the top level of the diagnosis. Does
 * nothing if `s` is empty. */
void add_cause(struct examination *x, enum finding_id id, const struct subjects *s, const char *detail);
void add_advice(struct examination *x, enum finding_id cause, enum finding_id advice, struct values values);
/* Like add_cause(), for a problem of groups. The detail of `advice` is the flags that select those groups. */
void add_group_cause(struct examination *x, enum finding_id id, enum finding_id advice,
                     const struct subjects *groups, const char *detail);

/* Inserts a copy of the finding into the list `d`, which stays sorted by severity. */
struct finding *finding_insert(struct arena *a, struct diagnosis *d, const struct finding *f);
/* Returns `advice` with `flags` appended to each command that the advice quotes. */
const char *add_flags_to_commands(struct arena *a, const char *advice, const char *flags);

/* Adds the topics that fill a disk (diagnosis_floods.c). */
void examine_floods(struct examination *x);
/* Adds the problems of tiered storage, the backup and a running restore (diagnosis_bucket.c). */
void examine_bucket(struct examination *x);
/* Adds what will soon expire, has waited too long, or has happened recently (diagnosis_time.c). */
void examine_times(struct examination *x);
