#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "content_check.hpp"
#include "file_listing.hpp"
#include "file_position.hpp"
#include "line_reader.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::file {

/// The logs that one task follows.
///
/// A log is a path together with the files that have had this path. Its offset holds a position for each of these files
/// that is still on disk. Files are recognised by inode and content, never by name, so a file that no position fits has
/// not been read. Every file stays followed until it is deleted: a write to a rotated file arrives however late it is.
///
/// `scan` (log_scan.cpp) pairs positions with files; `read` (log_set.cpp) reads them.
class log_set {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  struct options {
    file_selection selection;
    /// Skip the lines that files hold when their pattern is used for the first time.
    bool starts_at_end = false;
    /// A last line without a line end is taken after this time without a write. Negative: never.
    std::int64_t last_line_wait_ms = 10'000;
    /// Set if the files are CSV.
    std::optional<csv_options> csv = {};
    /// Set if the lines have a syntax that tells a complete last line from a half-written one.
    line_reader::line_check is_complete_line = {};
    /// Set if a log entry can have several lines.
    std::optional<line_joiner> joiner = {};
  };
  struct found_line {
    const line_splitter::line& line;
    const std::string& path;
    const connect::value& partition;
    connect::value offset;
    const csv_row* row = nullptr;
    /// A rotation or the writer's end may have cut it, so a fault in it is no fault of the file's format.
    bool may_be_fragment = false;
  };
  using line_handler = std::function<result<void>(found_line&)>;

  /// `context` outlives this object.
  log_set(options chosen, line_splitter splitter, const connect::source_context& context);

  /// Looks for new, renamed, truncated and deleted files, if that is due. Errors: a malformed offset, or the disk's.
  [[nodiscard]] result<void> scan(time_point now);

  /// Returns the partitions and offsets that have changed without a line. Store them before the next `read`.
  [[nodiscard]] std::vector<std::pair<connect::value, connect::value>> take_checkpoints();

  /// Passes up to `lines_max` lines of the next log that has any to `handle`, and returns their number.
  [[nodiscard]] result<std::size_t> read(std::size_t lines_max, time_point now, const line_handler& handle);

  /// Has a text until the first file matches.
  [[nodiscard]] const missing_files_reason& missing_files() const { return missing_files_; }

 private:
  struct followed_file {
    file_position at;
    /// It was the stored offset's own position, not one of its others.
    bool was_read_last = false;
    /// False between loading the position and the first search for its file.
    bool was_searched = false;
    /// False if no file is known to hold the bytes that were read.
    bool is_located = false;
    /// Empty if the file is open but has been deleted or moved to another folder.
    std::string path = {};
    file_status status = {};
    /// Files that have been read to their end are closed when too many are open.
    std::optional<log_file> content = {};
    std::optional<csv_reader> csv = {};
    content_check check = {};
    /// An archive that needs no more reading. `at` then refers to its compressed bytes, which are quick to check.
    bool is_finished_archive = false;
    /// It has been read to its end, and `status` hasn't changed since.
    bool is_drained = false;
    bool has_unfinished_line = false;
    /// When it last grew, or was renamed or lost.
    time_point changed_at = {};
  };
  struct log {
    std::string path;
    connect::value partition;
    /// Oldest first.
    std::list<followed_file> files = {};
    bool has_stored_offset = false;
    bool lists_all_files = true;
    bool needs_checkpoint = false;
  };
  struct scan_state;

  [[nodiscard]] result<void> load_log(const std::string& path);
  [[nodiscard]] static std::vector<std::string> paths_by_inode(const log& owner, const followed_file& file,
                                                               const scan_state& state);
  [[nodiscard]] result<void> locate(log& owner, followed_file& file, scan_state& state);
  [[nodiscard]] result<bool> try_attach(followed_file& file, const std::string& path, bool decompresses,
                                        scan_state& state);
  [[nodiscard]] result<void> handle_unknown_file(const listed_file& listed, scan_state& state);
  [[nodiscard]] result<std::optional<log_file>> open_unknown_file(const listed_file& listed, const scan_state& state);
  [[nodiscard]] std::vector<log*> logs_related_to(const listed_file& listed);
  [[nodiscard]] result<void> continue_in_copy(const listed_file& listed, bool allows_shorter, scan_state& state);
  [[nodiscard]] result<bool> is_copy_of_other_file(const listed_file& listed, log_file& content);
  [[nodiscard]] result<bool> is_read_archive(const listed_file& listed, log_file& content);
  [[nodiscard]] static bool was_rotated_to(const log& owner, const listed_file& listed);
  [[nodiscard]] log& owner_of(const listed_file& listed);
  [[nodiscard]] bool predates_connector(const listed_file& listed, const log& owner) const;
  [[nodiscard]] result<void> adopt(const listed_file& listed, log_file content, log& owner, bool starts_at_end,
                                   scan_state& state);
  void attach(followed_file& file, const std::string& path, const file_status& status, log_file content,
              scan_state& state);
  void forget_lost_files(const scan_state& state);
  /// Returns nothing for a file that is gone, and reports one that can't be read.
  [[nodiscard]] result<std::optional<log_file>> open_or_report(const std::string& path, bool decompresses);
  void report(const std::string& problem);

  [[nodiscard]] result<void> read_file(log& owner, followed_file& file, std::size_t& lines_left, time_point now,
                                       const line_handler& handle);
  /// Starts a file over if the bytes that were read of it have changed.
  [[nodiscard]] result<void> check_content(log& owner, followed_file& file, time_point now);
  /// A writer that doesn't know of a rotation writes no new header, so the first row would be taken for one.
  [[nodiscard]] result<void> check_header(const log& owner, const followed_file& file, const csv_layout& layout);
  [[nodiscard]] bool is_last_line_due(const log& owner, const followed_file& file, time_point now) const;
  [[nodiscard]] result<void> finish_archive(log& owner, followed_file& file);
  void close(followed_file& file);
  /// Keeps growing files and those with an unfinished line open: a closed file's last lines are lost if it is deleted.
  void close_quietest_file();
  void detach(followed_file& file, time_point now);
  [[nodiscard]] static other_positions positions_except(const log& owner, const followed_file* current);

  static constexpr std::size_t open_files_max = 200;

  options options_;
  line_reader reader_;
  const connect::source_context* context_;
  std::map<std::string, log> logs_;
  std::string last_read_log_;
  std::size_t open_files_ = 0;
  bool is_first_scan_ = true;
  missing_files_reason missing_files_;
  time_point next_scan_ = time_point::min();
  std::set<std::string> reported_problems_;
};

}  // namespace moldau::connectors::file
