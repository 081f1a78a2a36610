/* The small words that nearly all code needs: loops over a vector, and the minimum and maximum.
 * base/mem.h includes this header. */
#pragma once
#include <stdint.h>

/* each() runs its body for every element of a vector, in order, with `item` pointing to the element.
 * each_value() gives the body a copy of the element instead, which suits numbers, slices and pointers.
 *
 *     each (topic, request->topics)
 *         each_value (id, topic->partition_ids)
 *             add_partition(topic->name, id);
 *
 * A vector is any struct with the members `v` and `n`: a VECTOR, or an array of a Kafka message. A null array
 * (n < 0) counts as empty. `break` and `continue` work as in any loop. The vector is evaluated anew for each
 * element, so the loop also visits the elements that its body adds. But adding an element may move the
 * others, and then `item` is invalid for the rest of that turn. */
#define each(item, vector)       EACH_INDEX(item, vector, &(vector).v[item##_index_])
#define each_value(item, vector) EACH_INDEX(item, vector, (vector).v[item##_index_])

/* Return the smaller or the larger of two numbers. Each argument is evaluated once. As with `<`, the compiler
 * warns if only one of the numbers can be negative. */
#define min(a, b) CHOOSE(a, <, b, __COUNTER__)
#define max(a, b) CHOOSE(a, >, b, __COUNTER__)

/* Returns how many groups of `size` are needed for `n` things. */
static inline int64_t divide_rounding_up(int64_t n, int64_t size)
{
    return (n + size - 1) / size;
}

/* ---- Helpers of the macros above. Don't use them directly. ---- */

/* C can't declare the index and the item in one `for`, so an inner loop, which runs once, declares the item.
 * `break` leaves that inner loop with item_open_ still set, which ends the outer loop too. */
#define EACH_INDEX(item, vector, element)                                                                    \
    for (typeof((vector).n + 0) item##_index_ = 0, item##_open_ = 0;                                         \
         !item##_open_ && item##_index_ < (vector).n && (item##_open_ = 1); item##_index_++)                 \
        for (auto item = element; item##_open_; item##_open_ = 0)

/* The variables get a number, so that min(a, max(b, c)) shadows none. CHOOSE() expands that number first. */
#define CHOOSE(a, beats, b, number) CHOOSE_NUMBERED(a, beats, b, number)
#define CHOOSE_NUMBERED(a, beats, b, number)                                                                 \
    ({                                                                                                       \
        const typeof((a) + (b)) first_##number = (a), second_##number = (b);                                 \
        if (0)                                                                                               \
            (void)((a)beats(b)); /* only for the compiler's check of the signs */                            \
        first_##number beats second_##number ? first_##number : second_##number;                             \
    })
