/* Collects the findings of diagnosis.c, and puts them into sentences by the templates of findings.def.
 *
 * A finding stands on its own, as a *cause*, or below one, as its *effect*. For example, "broker 2 is down" has the effect that 40
 * partitions lack a replica.
 *
 * Loop:   any.
 * Memory: from the examination's arena. */
#pragma once
#include "cluster/diagnosis.h"

enum { NAMED_MAX = 5 }; /* subjects that a sentence names */

#define NO_FINDING FINDING_KINDS

struct examination {
    struct arena *arena;
    const struct view *view;
    struct finding causes[FINDING_KINDS]; /* by id; what == NULL: not found */
    enum finding_id *broker_causes;       /* indexed like view.brokers: why its replicas may be missing */
};

/* The brokers, topics or disks that a finding is about. */
struct subjects {
    int n;
    struct slice v[FINDING_NAMES_MAX];
};
void subject_add(struct subjects *s, struct slice name);
#define SUBJECT_PRINTF(x, s, ...) subject_add(s, SLICE(arena_printf((x)->arena, __VA_ARGS__)))
/* "a", "a and b", "a, b and c", "a, b, c, d, e and 7 more" */
const char *subjects_text(struct arena *a, const struct subjects *s);
/* "topic a", "topics a and b" */
const char *subjects_with_noun(struct arena *a, const char *noun, const struct subjects *s);
struct view_names subjects_copy(struct arena *a, const struct subjects *s);

/* For the placeholders of a template, which findings.def describes. */
struct values {
    int n;
    const char *names, *detail;
};

/* Adds a finding as an effect of `cause`, which has been added before, or on its own if `cause` is NO_FINDING. */
struct finding *add_finding(struct examination *x, enum finding_id cause, enum finding_id id,
                            struct values values);
/* Adds a finding on its own, unless it has no subjects. */
void add_cause(struct examination *x, enum finding_id id, const struct subjects *s, const char *detail);
void add_advice(struct examination *x, enum finding_id cause, enum finding_id advice, struct values values);

/* Keeps the list sorted by severity. */
struct finding *finding_insert(struct arena *a, struct diagnosis *d, const struct finding *f);
/* Puts `flags` at the end of each command that the advice quotes. */
const char *add_flags_to_commands(struct arena *a, const char *advice, const char *flags);
