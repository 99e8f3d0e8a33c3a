#include "backend/node/facts.h"

#include "backend/base/each.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kvm.h>
#include <sys/ioctl.h>

#if defined(__x86_64__) || defined(__i386__)
#include <cpuid.h>

enum { CPUID_VMX = 1 << 5, CPUID_SVM = 1 << 2 };

/* This function and the next report the CPU's virtualization feature, from CPUID and from the
 * kernel's flags. The kernel clears the flag if the firmware has locked the feature. */
static const char *cpuid_virtualization_flag(void)
{
    unsigned a, b, c, d;
    if (__get_cpuid(1, &a, &b, &c, &d) && c & CPUID_VMX)
        return "vmx";
    if (__get_cpuid(0x80000001, &a, &b, &c, &d) && c & CPUID_SVM)
        return "svm";
    return NULL;
}

static gboolean cpuinfo_has_flag(const char *flag)
{
    g_autofree char *text = io_read_text("/proc/cpuinfo");
    SPLIT_EACH (line, text, "\n")
        if (g_str_has_prefix(line, "flags")) {
            g_auto(GStrv) words = g_strsplit(line, " ", -1);
            return g_strv_contains((const char *const *)words, flag);
        }
    return FALSE;
}

static char *explain_missing_device(void)
{
    const char *feature = cpuid_virtualization_flag();
    if (!feature)
        return g_strdup("the processor has neither vmx nor svm; in a virtual machine, switch "
                        "on nested virtualisation in its host");
    if (!cpuinfo_has_flag(feature))
        return g_strdup("virtualisation is switched off in the firmware; switch on VT-x or SVM "
                        "in the BIOS setup");
    return g_strdup_printf("/dev/kvm is missing although the processor has %s; try 'modprobe "
                           "%s', and see 'dmesg' whether the firmware has it switched off",
                           feature, *feature == 'v' ? "kvm_intel" : "kvm_amd");
}
#else
static char *explain_missing_device(void)
{
    return g_strdup("/dev/kvm is missing; the kernel was not started in a mode that allows "
                    "virtualisation, or lacks KVM");
}
#endif

static char *explain_open_failure(int reason)
{
    if (reason == ENOENT || reason == ENODEV || reason == ENXIO)
        return explain_missing_device();
    if (reason == EACCES || reason == EPERM)
        return g_strdup("no permission to open /dev/kvm; the agent must run as root, and a "
                        "container must be given the device");
    return g_strdup_printf("can't open /dev/kvm: %s", g_strerror(reason));
}

gboolean node_kvm_probe(char **reason)
{
    g_auto(Descriptor) device = open("/dev/kvm", O_RDWR | O_CLOEXEC);
    if (device < 0) {
        *reason = explain_open_failure(errno);
        return FALSE;
    }

    int version = ioctl(device, KVM_GET_API_VERSION, 0);
    if (version != KVM_API_VERSION) {
        *reason =
            g_strdup_printf("/dev/kvm has API version %d, not %d", version, KVM_API_VERSION);
        return FALSE;
    }

    g_auto(Descriptor) machine = ioctl(device, KVM_CREATE_VM, 0);
    if (machine < 0 && errno == EBUSY)
        *reason = g_strdup("another hypervisor is using the processor's virtualisation");
    else if (machine < 0)
        *reason = g_strdup_printf("KVM cannot create a VM: %s", g_strerror(errno));
    return machine >= 0;
}
