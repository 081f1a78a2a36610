/* Puts gcc's coverage counters on pages of their own, for counters.c. 64 KiB is the largest size of a page. */
SECTIONS
{
    .counters (NOLOAD) : ALIGN(64K)
    {
        counters_begin = .;
        *(.bss.__gcov0.*)
        . = ALIGN(64K);
        counters_end = .;
    }
}
INSERT BEFORE .bss;
