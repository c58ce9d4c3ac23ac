// A library for LD_PRELOAD: each sync of a file begins later, as on a network disk.
// The file SYNC_DELAY_FILE contains the delay in microseconds. It is mapped, so that the delay of a running broker can change.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static const volatile uint32_t *delay_us;

__attribute__((constructor)) static void map_delay(void) {
    const char *path = getenv("SYNC_DELAY_FILE");
    if (!path) abort();

    int file = open(path, O_RDONLY);
    delay_us = mmap(NULL, sizeof *delay_us, PROT_READ, MAP_SHARED, file, 0);
    if (delay_us == MAP_FAILED) abort();
    close(file);
}

static int delayed(long call, int file) {
    if (*delay_us) usleep(*delay_us);
    return (int)syscall(call, file);
}

int fsync(int file) { return delayed(SYS_fsync, file); }
int fdatasync(int file) { return delayed(SYS_fdatasync, file); }
