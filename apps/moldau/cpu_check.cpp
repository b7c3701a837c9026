// Ends the program with a message, instead of SIGILL, on a processor that lacks the instructions it was compiled for.
// This source is compiled without those instructions. It must call no inline function or template, since the linker
// might pick another source's copy.

#if defined(__x86_64__)

#include <cpuid.h>
#include <unistd.h>

#if defined(__SSE3__) || defined(__POPCNT__)
#error "This source must be compiled for any x86-64 processor"
#endif

namespace moldau::app {
namespace {

void check_cpu(int /*argc*/, char** /*argv*/, char** /*environment*/) {
  // All that -msse4.2 lets the compiler use.
  constexpr unsigned int required = bit_SSE3 | bit_SSSE3 | bit_SSE4_1 | bit_SSE4_2 | bit_POPCNT;
  unsigned int eax = 0;
  unsigned int ebx = 0;
  unsigned int features = 0;
  unsigned int edx = 0;
  __cpuid(1, eax, ebx, features, edx);
  if ((features & required) == required) return;
  static constexpr char message[] =
      "moldau: this processor lacks SSE4.2 or POPCNT, which moldau needs\n"
      "  In a virtual machine, choose the CPU type 'host' or 'x86-64-v2'.\n";
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, message, sizeof message - 1);
  ::_exit(1);
}

// The loader calls this before the initialisers of the program and of its libraries.
[[gnu::used, gnu::section(".preinit_array")]] const auto cpu_check_entry = &check_cpu;

}  // namespace
}  // namespace moldau::app

#endif
