#include "base/time.h"
#include "broker/node/lost_brokers.h"
#include "metadata/record.h"
#include "tests/check.h"

enum { LOST = 1, BROKERS = 200 };

/* A broker stays lost for a second, or until it shows that it is alive. What other brokers show doesn't matter, however many there are. */
TEST(lost_brokers, only_its_own_sign_of_life_ends_the_wait)
{
    const struct meta_record registration = {.type = RECORD_REGISTER_BROKER, .register_broker = {.id = LOST}};
    struct heap *heap = heap_new(true);
    struct lost_brokers *lost = lost_brokers_new(heap);
    struct free_list free_list;
    struct image *image;

    free_list_init(&free_list, heap);
    image = image_new(&free_list);
    image_replay(image, &free_list, &registration);
    image_seal(image);
    lost_brokers_add(lost, LOST, NS_PER_S);
    for (int id = LOST + 1; id <= BROKERS; id++)
        lost_brokers_remove(lost, id);
    CHECK(lost_brokers_any_unfenced(lost, image, NS_PER_S));
    CHECK(!lost_brokers_any_unfenced(lost, image, 2 * NS_PER_S + 1));
    lost_brokers_remove(lost, LOST);
    CHECK(!lost_brokers_any_unfenced(lost, image, NS_PER_S));
    image_unref(image, &free_list);
    free_list_drain(&free_list);
    heap_free(heap, lost);
    heap_drop(heap);
}
