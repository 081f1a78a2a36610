#include "net/jaas_file.h"
#include "net/key_file.h"

struct jaas_file jaas_file_read(struct io *io, const char *java_options, struct arena *a)
{
    struct jaas_file file = {.path = jaas_file_path(java_options, a), .java_options = java_options};
    struct bytes text;

    if (!file.path)
        return file;
    bytes_init(&text, io_heap(io));
    file.err = key_file_read(io, file.path, &text);
    if (!file.err)
        file.text = text.len ? arena_str(a, bytes_slice(&text)) : "";
    bytes_drop(&text);
    return file;
}
