#include "admin/cli/io/io_capture.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>

namespace moldau::cli::io {
namespace {

/// Sends a stream to a file in memory, for the lifetime of this object.
class redirected_stream {
 public:
  explicit redirected_stream(std::FILE* stream)
      : stream_(stream), original_(::dup(::fileno(stream))), file_(::memfd_create("output", MFD_CLOEXEC)) {
    std::fflush(stream_);
    is_active_ = original_ >= 0 && file_ >= 0 && ::dup2(file_, ::fileno(stream_)) >= 0;
  }
  redirected_stream(const redirected_stream&) = delete;
  redirected_stream& operator=(const redirected_stream&) = delete;
  ~redirected_stream() {
    std::fflush(stream_);
    if (is_active_) ::dup2(original_, ::fileno(stream_));
    ::close(original_);
    ::close(file_);
  }

  [[nodiscard]] bool is_active() const { return is_active_; }

  [[nodiscard]] std::string text() const {
    std::fflush(stream_);
    std::string out;
    std::array<char, 65536> part{};
    while (true) {
      const ssize_t got = ::pread(file_, part.data(), part.size(), static_cast<off_t>(out.size()));
      if (got <= 0) return out;
      out.append(part.data(), static_cast<std::size_t>(got));
    }
  }

 private:
  std::FILE* stream_;
  int original_;
  int file_;
  bool is_active_ = false;
};

}  // namespace

result<captured_output> capture_output(const std::function<void()>& command) {
  const redirected_stream out(stdout);
  const redirected_stream err(stderr);
  if (!out.is_active() || !err.is_active()) return fail(errc::io_error, std::strerror(errno));
  command();
  return captured_output{out.text(), err.text()};
}

}  // namespace moldau::cli::io
