#include "sink.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "core/values/java_text.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::file {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Keeps other tasks from seeing a write in progress, and from writing between the parts of one.
class write_lock {
 public:
  explicit write_lock(const open_file& file) : descriptor_(file.descriptor()) { flock(descriptor_, LOCK_EX); }
  write_lock(const write_lock&) = delete;
  write_lock& operator=(const write_lock&) = delete;
  ~write_lock() { flock(descriptor_, LOCK_UN); }

 private:
  int descriptor_;
};

}  // namespace

connect::sink_declaration file_sink::declare(const connect::settings& given) {
  if (given.text("format") != "json") return {.rows = row_need::none, .prints_values = true};
  return {.rows = row_need::preferred, .style = value_style::json, .deletions = deletion_form::marked_row};
}

config_definition file_sink::definition() {
  return {{.name = "file",
           .importance = importance::high,
           .doc = "The file that the values are appended to; without it: standard output"},
          {.name = "format",
           .default_value = "text",
           .doc = "text: as Kafka's connector writes values; json: each is a line of JSON",
           .choices = {"text", "json"}}};
}

result<void> file_sink_task::start(const settings& with, sink_context& context) {
  context_ = &context;
  path_ = with.text("file");
  has_json_ = with.text("format") == "json";
  return open_again();
}

result<void> file_sink_task::open_again() {
  if (path_.empty()) {
    if (!file_.is_open()) file_ = open_file(dup(STDOUT_FILENO));
    return {};
  }
  if (file_.is_open()) {
    struct stat ours{};
    struct stat named{};
    if (fstat(file_.descriptor(), &ours) == 0 && stat(path_.c_str(), &named) == 0 && ours.st_ino == named.st_ino &&
        ours.st_dev == named.st_dev) {
      return {};
    }
    MOLDAU_TRY(sync());
  }
  file_ = open_file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  if (!file_.is_open()) return fatal("Couldn't open " + path_ + ": " + std::strerror(errno));
  // A new file survives a power cut only if its folder has been synced.
  const std::filesystem::path folder = std::filesystem::path(path_).parent_path();
  const open_file opened(::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (opened.is_open()) fsync(opened.descriptor());
  return end_torn_line();
}

/// A crash in the middle of a write leaves part of a line. The record comes again, and must not be joined to that part.
result<void> file_sink_task::end_torn_line() {
  struct stat about{};
  if (fstat(file_.descriptor(), &about) != 0 || !S_ISREG(about.st_mode)) return {};
  const open_file readable(::open(path_.c_str(), O_RDONLY | O_CLOEXEC));
  const write_lock lock(file_);
  char last = '\n';
  if (fstat(file_.descriptor(), &about) != 0 || about.st_size == 0 ||
      pread(readable.descriptor(), &last, 1, about.st_size - 1) != 1 || last == '\n') {
    return {};
  }
  context_->log(severity::warning, path_ + " ends in the middle of a line; adding a line end");
  text_ = "\n";
  return write_text();
}

result<void> file_sink_task::put(std::span<const record> records) {
  if (records.empty()) return {};
  MOLDAU_TRY(open_again());
  text_.clear();
  for (const record& one : records) {
    if (!has_json_) {
      values::append_java_text(text_, one.value);
    } else if (const auto written = values::append_json(text_, one.value); !written) {
      MOLDAU_TRY(context_->report(one, written.error()));
      continue;
    }
    text_ += '\n';
  }
  const write_lock lock(file_);
  return write_text();
}

result<void> file_sink_task::write_text() {
  for (std::size_t written = 0; written < text_.size();) {
    const ssize_t now = write(file_.descriptor(), text_.data() + written, text_.size() - written);
    if (now < 0 && errno == EINTR) continue;
    if (now < 0)
      return fatal("Writing " + (path_.empty() ? "to standard output" : path_) + ": " + std::strerror(errno));
    written += static_cast<std::size_t>(now);
  }
  return {};
}

result<void> file_sink_task::sync() {
  // Pipes and terminals can't be synced.
  if (file_.is_open() && fdatasync(file_.descriptor()) != 0 && errno != EINVAL && errno != EROFS) {
    return fatal("Syncing " + path_ + ": " + std::strerror(errno));
  }
  return {};
}

result<std::vector<topic_offset>> file_sink_task::pre_commit(std::vector<topic_offset> handed_over) {
  MOLDAU_TRY(sync());
  return handed_over;
}

}  // namespace moldau::connectors::file
