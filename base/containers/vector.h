/* A dynamic array of any element type. A zeroed vector is empty.
 *
 *     VECTOR(struct row) rows = {0};
 *
 *     *vector_add(heap, &rows) = first_row;
 *     each (row, rows)
 *         use(row);
 *     vector_drop(heap, &rows);
 *
 * A struct that has an unnamed VECTOR member can itself be passed to these macros, and may have further
 * fields. The memory comes from a heap or from an arena. A vector in an arena needs no vector_drop(). Adding
 * an element may move all elements, so keep indexes and not pointers. The macros evaluate their arguments
 * more than once. */
#pragma once
#include "base/mem.h"

#define VECTOR(type)                                                                                         \
    struct {                                                                                                 \
        type *v;                                                                                             \
        int n, capacity;                                                                                     \
    }

/* Adds a zeroed element at the end, and returns its address. */
#define vector_add(memory, vec) vector_insert(memory, vec, (vec)->n)

/* Adds a zeroed element at index `at`, and returns its address. The elements from there on move up by one. */
#define vector_insert(memory, vec, at)                                                                       \
    ({                                                                                                       \
        int at_ = (at);                                                                                      \
        if ((vec)->n == (vec)->capacity)                                                                     \
            (vec)->v = VECTOR_GROW(memory)(memory, (vec)->v, sizeof(*(vec)->v), &(vec)->capacity);           \
        vector_open_gap((vec)->v, sizeof(*(vec)->v), &(vec)->n, at_);                                        \
        &(vec)->v[at_];                                                                                      \
    })

/* Removes `count` elements, beginning at index `at`. The remaining elements keep their order. */
#define vector_remove(vec, at, count) vector_close_gap((vec)->v, sizeof(*(vec)->v), &(vec)->n, at, count)

/* Frees the elements. The vector is empty afterwards. */
#define vector_drop(heap, vec) (heap_free(heap, (vec)->v), (vec)->v = NULL, (vec)->n = (vec)->capacity = 0)

/* Helpers of the vector macros above. Don't use them directly. */
#define VECTOR_GROW(memory)                                                                                  \
    _Generic(memory, struct heap * : vector_grow_in_heap, struct arena * : vector_grow_in_arena)
void *vector_grow_in_heap(struct heap *heap, void *v, size_t size, int *capacity);
void *vector_grow_in_arena(struct arena *arena, void *v, size_t size, int *capacity);
void vector_open_gap(void *v, size_t size, int *n, int at);
void vector_close_gap(void *v, size_t size, int *n, int at, int count);
