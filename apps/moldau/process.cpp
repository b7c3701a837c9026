#include "process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include "admin/cli/io/io_systemd.hpp"
#include "core/base/assert.hpp"

namespace moldau::app {
namespace {

/// A broken invariant ends the broker at once: going on could lose what is stored.
[[noreturn]] void abort_on_broken_invariant(std::string_view condition, std::source_location where) {
  cli::io::tell_error(
      fmt::format("moldau: broken invariant: {} ({}:{})\n", condition, where.file_name(), where.line()));
  std::abort();
}

/// A standard stream that was closed (`<&-`) would leave its number to the next thing that is opened, such as a socket,
/// and what is printed would go there.
void open_standard_streams() {
  int opened = 0;
  while (opened >= 0 && opened < 3) opened = ::open("/dev/null", O_RDWR);
  if (opened >= 3) ::close(opened);
}

/// Kafka's users name their krb5.conf in an option of Java's. Call it before any thread starts.
void adopt_kerberos_file_of_kafka_opts() {
  constexpr std::string_view option = "-Djava.security.krb5.conf=";
  const char* const variable = std::getenv("KAFKA_OPTS");
  const std::string_view all = variable != nullptr ? variable : "";
  const std::size_t at = all.rfind(option);
  if (at == std::string_view::npos) return;
  const std::string_view path = all.substr(at + option.size());
  ::setenv("KRB5_CONFIG", std::string(path.substr(0, path.find_first_of(" \t\r\n"))).c_str(), 0);
}

}  // namespace

void prepare_process() {
  open_standard_streams();
  adopt_kerberos_file_of_kafka_opts();
  base::set_assertion_handler(&abort_on_broken_invariant);
}

}  // namespace moldau::app
