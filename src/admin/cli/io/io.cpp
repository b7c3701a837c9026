#include "admin/cli/io/io.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <new>
#include <thread>
#include <utility>

#include "admin/cli/io/io_limits.hpp"

namespace moldau::cli::io {

namespace {

std::unexpected<error> too_large(std::string_view name, std::string_view what, std::size_t bytes_max) {
  return fail(errc::io_error, fmt::format("{}: {} is larger than the limit of {} MiB", name, what, bytes_max >> 20U));
}

result<void> append_within(std::string& to, std::string_view part, std::size_t bytes_max, std::string_view name,
                           std::string_view what) {
  if (to.size() + part.size() > bytes_max) return too_large(name, what, bytes_max);
  try {
    to += part;
  } catch (const std::bad_alloc&) {
    return fail(errc::io_error, fmt::format("{}: {}", name, std::strerror(ENOMEM)));
  }
  return {};
}

class file_input final : public input {
 public:
  file_input(std::FILE* file, bool owned, std::string path, content what)
      : file_(file), owned_(owned), path_(std::move(path)), is_text_(what == content::text) {
    struct stat about{};
    if (owned && ::fstat(::fileno(file), &about) == 0 && S_ISREG(about.st_mode)) {
      total_ = static_cast<std::uint64_t>(about.st_size);
    }
  }
  ~file_input() override {
    if (owned_) std::fclose(file_);
  }

  result<bool> next(char delimiter, std::string& into) override {
    MOLDAU_TRY(read_through(delimiter));
    if (line_.empty()) return false;
    std::string_view piece = line_;
    const bool is_first = std::exchange(read_, read_ + piece.size()) == 0;
    constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";
    if (is_text_ && is_first && piece.starts_with(utf8_mark)) piece.remove_prefix(utf8_mark.size());
    const bool is_whole = piece.ends_with(delimiter);
    if (is_whole) piece.remove_suffix(1);
    if (is_text_ && is_whole && piece.ends_with('\r')) piece.remove_suffix(1);
    into = piece;
    // A file that holds nothing but the mark.
    return is_whole || !piece.empty();
  }

  std::uint64_t read_bytes() const override { return read_; }
  std::optional<std::uint64_t> total_bytes() const override { return total_; }

 private:
  /// As `getdelim`, which has no limit. It uses the stream's own buffer, because readers of standard input share that.
  result<void> read_through(char delimiter) {
    line_.clear();
    while (!line_.ends_with(delimiter)) {
      if (file_->_IO_read_ptr >= file_->_IO_read_end && std::ungetc(std::getc(file_), file_) == EOF) break;
      std::string_view part(file_->_IO_read_ptr, file_->_IO_read_end);
      if (const std::size_t end = part.find(delimiter); end != std::string_view::npos) part = part.substr(0, end + 1);
      MOLDAU_TRY(append_within(line_, part, record_bytes_max, path_, "a line"));
      file_->_IO_read_ptr += part.size();
    }
    if (std::ferror(file_) != 0) return fail(errc::io_error, fmt::format("{}: {}", path_, std::strerror(errno)));
    return {};
  }

  std::string line_;
  std::FILE* file_;
  bool owned_;
  std::string path_;
  bool is_text_;
  std::uint64_t read_ = 0;
  std::optional<std::uint64_t> total_;
};

}  // namespace

result<std::unique_ptr<input>> open_input(const std::string& path, content what) {
  if (path == "-") return std::make_unique<file_input>(stdin, false, "standard input", what);
  std::FILE* file = std::fopen(path.c_str(), "rb");
  if (file == nullptr) {
    return fail(errno == ENOENT ? errc::not_found : errc::io_error, fmt::format("{}: {}", path, std::strerror(errno)));
  }
  return std::make_unique<file_input>(file, true, path, what);
}

namespace {

result<std::string> read_whole(std::FILE* file, std::string_view name, std::size_t bytes_max) {
  struct stat about{};
  if (::fstat(::fileno(file), &about) == 0 && S_ISREG(about.st_mode) && std::cmp_greater(about.st_size, bytes_max))
    return too_large(name, "it", bytes_max);
  std::string out;
  std::array<char, 65536> part{};
  std::size_t got = 0;
  while ((got = std::fread(part.data(), 1, part.size(), file)) > 0)
    MOLDAU_TRY(append_within(out, {part.data(), got}, bytes_max, name, "it"));
  // A directory can be opened and not read, which says so only here.
  if (std::ferror(file) != 0) return fail(errc::io_error, fmt::format("{}: {}", name, std::strerror(errno)));
  return out;
}

result<std::string> read_path(const std::string& path, std::size_t bytes_max) {
  std::FILE* file = std::fopen(path.c_str(), "rb");
  if (file == nullptr) {
    return fail(errno == ENOENT ? errc::not_found : errc::io_error, fmt::format("{}: {}", path, std::strerror(errno)));
  }
  auto out = read_whole(file, path, bytes_max);
  std::fclose(file);
  return out;
}

}  // namespace

result<std::string> read_file(const std::string& path) {
  return read_path(path, file_bytes_max);
}

result<std::string> read_input() {
  return read_whole(stdin, "standard input", file_bytes_max);
}

result<std::string> read_record_file(const std::string& path) {
  return path == "-" ? read_whole(stdin, "standard input", record_bytes_max) : read_path(path, record_bytes_max);
}

namespace {

/// Why the first write that failed did so. What comes after it is lost too, though it may be accepted.
int output_errno = 0;

result<void> output_failed() {
  if (output_errno == 0) output_errno = errno == 0 ? EIO : errno;
  if (output_errno == EPIPE) return fail(errc::closed, "the reader of the output has closed it");
  return fail(errc::io_error, fmt::format("the output can't be written: {}", std::strerror(output_errno)));
}

}  // namespace

result<void> write_out(std::string_view bytes) {
  errno = 0;
  if (std::fwrite(bytes.data(), 1, bytes.size(), stdout) != bytes.size()) return output_failed();
  return {};
}

result<void> flush_out() {
  errno = 0;
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) return output_failed();
  return {};
}

void tell(std::string_view text) {
  static_cast<void>(std::fwrite(text.data(), 1, text.size(), stderr));
}

std::int64_t wall_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

bool is_terminal() {
  return ::isatty(STDERR_FILENO) == 1;
}

bool is_output_terminal() {
  return ::isatty(STDOUT_FILENO) == 1;
}

bool is_output_seen() {
  struct stat about{};
  return is_output_terminal() || (::fstat(STDOUT_FILENO, &about) == 0 && S_ISFIFO(about.st_mode));
}

/// Both signals are blocked everywhere, and one thread waits for them: so the handler may do anything.
struct on_interrupt::state {
  std::function<void()> what;
  sigset_t signals{};
  sigset_t before{};
  std::thread waiter;
};

on_interrupt::on_interrupt(std::function<void()> what) : state_(std::make_unique<state>()) {
  state_->what = std::move(what);
  sigemptyset(&state_->signals);
  for (const int number : {SIGINT, SIGTERM, SIGUSR2}) sigaddset(&state_->signals, number);
  pthread_sigmask(SIG_BLOCK, &state_->signals, &state_->before);
  state_->waiter = std::thread([s = state_.get()] {
    while (true) {
      int number = 0;
      sigwait(&s->signals, &number);
      if (number == SIGUSR2) return;
      s->what();
    }
  });
}

on_interrupt::~on_interrupt() {
  pthread_kill(state_->waiter.native_handle(), SIGUSR2);
  state_->waiter.join();
  pthread_sigmask(SIG_SETMASK, &state_->before, nullptr);
}

void end_interrupted() {
  ::_exit(128 + SIGINT);
}

void let_next_interrupt_end() {
  sigset_t signals{};
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM}) sigaddset(&signals, number);
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

}  // namespace moldau::cli::io
