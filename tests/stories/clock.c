/* A library that shifts the clocks of a process. The dynamic linker loads it (LD_PRELOAD), and clock.py drives it.
 *
 * All processes map the file that SHIFTED_CLOCK_FILE names, so they see a jump at the same moment, and reading the
 * time costs no system call.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL
/* The function of the C library that this library hides. */
#define REAL(name) ({ static typeof(name) *real; real ?: (real = dlsym(RTLD_NEXT, #name)); })

/* Times are in nanoseconds. `start` shifts only the date, and `jumped` shifts every clock. */
static const volatile struct { int64_t start, jumped, is_held; } *shared;

static void wake(int number) {}

__attribute__((constructor)) static void map_file(void) {
  int file = open(getenv("SHIFTED_CLOCK_FILE"), O_RDONLY);
  void *memory = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) abort();
  close(file);
  shared = memory;
  /* This signal interrupts the sleep of an event loop, which then looks at its timers again. */
  sigaction(SIGURG, &(struct sigaction){.sa_handler = wake, .sa_flags = SA_RESTART}, NULL);
}

static int64_t shift_of(clockid_t clock) {
  if (!shared) return 0;
  switch (clock) {
  case CLOCK_REALTIME: case CLOCK_REALTIME_COARSE:
    return shared->start + shared->jumped;
  case CLOCK_MONOTONIC: case CLOCK_MONOTONIC_COARSE: case CLOCK_MONOTONIC_RAW: case CLOCK_BOOTTIME:
    return shared->jumped;
  default:
    return 0;
  }
}

static struct timespec shifted(struct timespec at, int64_t shift) {
  __int128 sum = (__int128)at.tv_sec * SECOND + at.tv_nsec + shift;
  return sum < 0 ? (struct timespec){0} : (struct timespec){sum / SECOND, sum % SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  /* Valkey's allocator reads the clock before this library has started, and `dlsym` would need that allocator. */
  int failed = shared ? REAL(clock_gettime)(clock, now) : syscall(SYS_clock_gettime, clock, now);
  if (!failed) *now = shifted(*now, shift_of(clock));
  return failed;
}

int gettimeofday(struct timeval *now, void *zone) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  TIMESPEC_TO_TIMEVAL(now, &exact);
  return 0;
}

time_t time(time_t *now) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  return now ? *now = exact.tv_sec : exact.tv_sec;
}

/* The kernel keeps the real time, so the next three functions shift their deadlines back. */

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *until, struct timespec *left) {
  struct timespec deadline = shifted(*until, flags & TIMER_ABSTIME ? -shift_of(clock) : 0);
  return REAL(clock_nanosleep)(clock, flags, &deadline, left);
}

int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *until) {
  struct timespec deadline = shifted(*until, -shift_of(clock));
  return REAL(sem_clockwait)(semaphore, clock, &deadline);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
  /* A condition does not reveal its clock. Only a date is later than the year 2001. */
  clockid_t clock = until->tv_sec > 1000000000 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
  struct timespec deadline = shifted(*until, -shift_of(clock));
  return pthread_cond_clockwait(condition, mutex, clock, &deadline);
}

/* While the clock is held, timers do not wake an event loop. PostgreSQL and Valkey use another function. */
int epoll_pwait(int poll, struct epoll_event *events, int most, int timeout, const sigset_t *signals) {
  int ready = REAL(epoll_pwait)(poll, events, most, timeout, signals);
  return ready == 0 && timeout > 0 && shared->is_held ? REAL(epoll_pwait)(poll, events, most, -1, signals) : ready;
}
