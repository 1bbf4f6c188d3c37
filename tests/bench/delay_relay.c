/* delay_relay DEVICE MS [COMMAND...]: for tests/bench/delayed. Starts a process that writes each packet of a
 * TUN device back after a delay, prints the round trip on 127.0.0.1, and becomes the command. The relay ends
 * with the command. Without a command, as for tests/hosts, this process is the relay. */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

enum {
    SECOND_NS = 1000000000,
    PACKET_BYTES_MAX = 65535,
    HELD_BYTES_MAX = 256 << 20, /* further packets are dropped */
    TRIPS_MAX = 101,
    TRIPS_NS_MAX = SECOND_NS / 4,
};

struct packet {
    STAILQ_ENTRY(packet) link;
    int64_t due_ns;
    size_t size;
    char bytes[];
};

struct relay {
    int device;
    int64_t delay_ns;
    STAILQ_HEAD(, packet) held;
    size_t held_bytes;
};

static int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * SECOND_NS + t.tv_nsec;
}

static int open_device(const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) {
        err(1, "cannot open the TUN device %s", name);
    }
    return device;
}

static void hold_packet(struct relay *r)
{
    static char bytes[PACKET_BYTES_MAX];
    ssize_t size = read(r->device, bytes, sizeof bytes);

    if (size < 0 && errno != EAGAIN) {
        err(1, "cannot read a packet");
    }
    if (size <= 0 || r->held_bytes > HELD_BYTES_MAX) {
        return;
    }
    struct packet *p = malloc(sizeof *p + (size_t)size);
    if (p == NULL) {
        err(1, "cannot hold a packet");
    }
    p->due_ns = now_ns() + r->delay_ns;
    p->size = (size_t)size;
    memcpy(p->bytes, bytes, p->size);
    STAILQ_INSERT_TAIL(&r->held, p, link);
    r->held_bytes += p->size;
}

/* Returns the time until the next packet is due, or -1 if none is held. */
static int64_t deliver_due_packets(struct relay *r)
{
    for (struct packet *p; (p = STAILQ_FIRST(&r->held)) != NULL; free(p)) {
        int64_t left_ns = p->due_ns - now_ns();

        if (left_ns > 0) {
            return left_ns;
        }
        if (write(r->device, p->bytes, p->size) < 0) {
            err(1, "cannot deliver a packet");
        }
        STAILQ_REMOVE_HEAD(&r->held, link);
        r->held_bytes -= p->size;
    }
    return -1;
}

[[noreturn]] static void run_relay(int device, int64_t delay_ns)
{
    struct relay r = {.device = device, .delay_ns = delay_ns, .held = STAILQ_HEAD_INITIALIZER(r.held)};

    prctl(PR_SET_TIMERSLACK, 1UL);
    if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}) != 0) {
        warn("busy cores will lengthen the delay: cannot get a real-time priority");
    }
    while (true) {
        int64_t left_ns = deliver_due_packets(&r);
        struct timespec left = {left_ns / SECOND_NS, left_ns % SECOND_NS};

        if (ppoll(&(struct pollfd){.fd = device, .events = POLLIN}, 1, left_ns < 0 ? NULL : &left, NULL) >
            0) {
            hold_packet(&r);
        }
    }
}

static void start_relay(int device, int64_t delay_ns)
{
    pid_t parent = getpid(), child = fork();

    if (child < 0) {
        err(1, "cannot start the relay");
    }
    if (child > 0) {
        return;
    }
    /* After Ctrl-C, the command still needs the network to stop its servers. */
    setpgid(0, 0);
    if (prctl(PR_SET_PDEATHSIG, (unsigned long)SIGKILL) != 0 || getppid() != parent) {
        _exit(1);
    }
    run_relay(device, delay_ns);
}

static void connect_pair(int ret_ends[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);

    if (listener < 0 || client < 0 || bind(listener, any, size) != 0 || listen(listener, 1) != 0 ||
        getsockname(listener, any, &size) != 0 || connect(client, any, size) != 0) {
        err(1, "cannot connect through the relay");
    }
    ret_ends[0] = client;
    ret_ends[1] = accept(listener, NULL, NULL);
    close(listener);
}

static void pass_byte(int from, int to)
{
    char byte = 0;

    if (write(from, &byte, 1) != 1 || read(to, &byte, 1) != 1) {
        err(1, "cannot send through the relay");
    }
}

static int compare_times(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

static void print_round_trip(double delay_ms)
{
    int64_t took_ns[TRIPS_MAX], all_ns = 0;
    size_t trips = 0;
    int ends[2];

    connect_pair(ends);
    while (trips < TRIPS_MAX && all_ns < TRIPS_NS_MAX) {
        int64_t began_ns = now_ns();

        pass_byte(ends[0], ends[1]);
        pass_byte(ends[1], ends[0]);
        took_ns[trips] = now_ns() - began_ns;
        all_ns += took_ns[trips++];
    }
    close(ends[0]);
    close(ends[1]);
    qsort(took_ns, trips, sizeof *took_ns, compare_times);
    int64_t median_ns = took_ns[trips / 2];
    fprintf(stderr, "delay of %g ms: a round trip takes %.3f ms (%.3f-%.3f)\n", delay_ms,
            (double)median_ns / 1e6, (double)took_ns[0] / 1e6, (double)took_ns[trips - 1] / 1e6);
    if ((double)took_ns[0] / 1e6 < 2 * delay_ms) {
        errx(1, "the packets do not pass the relay");
    }
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        errx(2, "usage: delay_relay DEVICE MS [COMMAND...]");
    }
    double delay_ms = strtod(argv[2], NULL);

    if (argc == 3) {
        run_relay(open_device(argv[1]), (int64_t)(delay_ms * 1e6));
    }
    start_relay(open_device(argv[1]), (int64_t)(delay_ms * 1e6));
    print_round_trip(delay_ms);
    execvp(argv[3], argv + 3);
    err(1, "cannot run %s", argv[3]);
}
