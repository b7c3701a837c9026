#include "log_set.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "rotated_name.hpp"

namespace moldau::connectors::file {
namespace {

using namespace std::chrono_literals;

/// How long a program may go on writing to a file after it was renamed or deleted.
constexpr auto rotation_wait = 5s;
/// A file that was moved to another folder can't be opened again, so it stays open for longer.
constexpr auto moved_file_wait = 5min;

}  // namespace

log_set::log_set(options chosen, line_splitter splitter, const connect::source_context& context)
    : options_(std::move(chosen)),
      reader_(std::move(splitter), options_.csv, options_.is_complete_line, options_.joiner),
      context_(&context) {}

other_positions log_set::positions_except(const log& owner, const followed_file* current) {
  std::vector<file_position> others;
  for (const followed_file& file : owner.files) {
    if (&file != current) others.push_back(file.at);
  }
  return other_positions::of(others);
}

std::vector<std::pair<connect::value, connect::value>> log_set::take_checkpoints() {
  std::vector<std::pair<connect::value, connect::value>> out;
  for (auto& [path, owner] : logs_) {
    if (!std::exchange(owner.needs_checkpoint, false)) continue;
    const auto found = std::ranges::find(owner.files, path, &followed_file::path);
    const followed_file* const live = found == owner.files.end() ? nullptr : &*found;
    out.emplace_back(owner.partition,
                     offset_maker(positions_except(owner, live)).make(live != nullptr ? live->at : file_position()));
  }
  return out;
}

result<std::size_t> log_set::read(std::size_t lines_max, time_point now, const line_handler& handle) {
  std::size_t lines_left = lines_max;
  // Logs take turns, so that a busy one doesn't hold up the others.
  auto next = logs_.upper_bound(last_read_log_);
  for (std::size_t tried = 0; tried < logs_.size() && lines_left == lines_max; ++tried, ++next) {
    if (next == logs_.end()) next = logs_.begin();
    log& owner = next->second;
    for (followed_file& file : owner.files) {
      if (file.is_located && lines_left > 0) MOLDAU_TRY(read_file(owner, file, lines_left, now, handle));
    }
    if (lines_left < lines_max) last_read_log_ = owner.path;
  }
  return lines_max - lines_left;
}

bool log_set::is_last_line_due(const log& owner, const followed_file& file, time_point now) const {
  const auto quiet = std::chrono::duration_cast<std::chrono::milliseconds>(now - file.changed_at);
  const bool has_waited = quiet.count() >= options_.last_line_wait_ms;
  if (file.path.empty()) return quiet >= rotation_wait;
  return has_waited && (options_.last_line_wait_ms >= 0 || (file.path != owner.path && quiet >= rotation_wait));
}

result<void> log_set::check_content(log& owner, followed_file& file, time_point now) {
  MOLDAU_TRY_ASSIGN(const bool is_unchanged, file.check.step(*file.content, file.status, file.at, now));
  if (is_unchanged) return {};
  context_->log(connect::severity::warning, file.path + " was changed before byte " + std::to_string(file.at.bytes) +
                                                "; reading it from its start");
  owner.needs_checkpoint = true;
  return file.at.move_to(0, *file.content);
}

result<void> log_set::check_header(const log& owner, const followed_file& file, const csv_layout& layout) {
  const auto self = std::ranges::find(owner.files, &file, [](const followed_file& one) { return &one; });
  std::optional<csv_layout> earlier;
  bool is_rotated = false;
  for (auto one = std::make_reverse_iterator(self); one != owner.files.rend() && !earlier; ++one) {
    is_rotated = !one->path.empty();
    if (one->csv) earlier = one->csv->layout();
    if (earlier || !is_rotated) continue;
    MOLDAU_TRY_ASSIGN(auto content, open_or_report(one->path, is_gzip_name(one->path)));
    if (content) earlier = reader_.layout_of(*content);
  }
  const auto is_same_name = [](const std::string& a, const std::string& b) {
    return connect::detail::equals_without_case(a, b);
  };
  if (!earlier || layout.header.empty() || earlier->header.size() != layout.header.size() ||
      std::ranges::find_first_of(layout.header, earlier->header, is_same_name) != layout.header.end()) {
    return {};
  }
  std::string names;
  for (const std::string& one : earlier->names) names += (names.empty() ? "" : ",") + one;
  const std::string problem = file.path +
                              ": the first row has none of the names in the previous file's header. If it " +
                              "is data, set csv.header=false and csv.columns=" + names;
  // An export that is written again may well have other columns.
  if (is_rotated && !options_.csv->skipped_lines)
    return connect::fatal(problem + ". If it is a header, set csv.skip.lines=0");
  context_->log(connect::severity::warning, problem + ". Taking it for a header");
  return {};
}

result<void> log_set::read_file(log& owner, followed_file& file, std::size_t& lines_left, time_point now,
                                const line_handler& handle) {
  if (file.is_finished_archive) return {};
  if (file.content) {
    MOLDAU_TRY_ASSIGN(const file_status status, file.content->status());
    if (std::exchange(file.status, status) != status) {
      file.is_drained = false;
      file.changed_at = now;
    }
  }
  const bool is_due = is_last_line_due(owner, file, now);
  const bool needs_check = file.path == owner.path && !is_gzip_name(file.path) && file.check.is_due(file.status, now);
  if (file.is_drained && !needs_check && !(file.has_unfinished_line && is_due)) {
    const bool is_abandoned = now - file.changed_at >= (file.status.is_deleted ? rotation_wait : moved_file_wait);
    if (file.path.empty() && is_abandoned) detach(file, now);
    return {};
  }
  if (!file.content) {
    MOLDAU_TRY_ASSIGN(file.content, open_or_report(file.path, is_gzip_name(file.path)));
    if (!file.content) return {};
    ++open_files_;
    MOLDAU_TRY_ASSIGN(const file_status status, file.content->status());
    if (!status.is_same_file(file.status)) {
      close(file);
      return {};
    }
  }

  if (needs_check) MOLDAU_TRY(check_content(owner, file, now));

  const bool is_archive = file.content->decompresses();
  using remainder = line_splitter::remainder;
  const remainder rest = is_archive || (is_due && file.path.empty()) ? remainder::finish
                         : is_due                                    ? remainder::flush
                                                                     : remainder::wait;
  std::optional<offset_maker> offsets;
  const std::string path = file.path.empty() ? "A deleted or moved file of " + owner.path : file.path;
  const auto pass_on = [&](const line_splitter::line& line, const csv_row* row) {
    if (!offsets) offsets.emplace(positions_except(owner, &file));
    file.at.modified_ms = file.status.modified_ns / 1'000'000;
    const bool is_cut_off = rest == remainder::finish && line.ending.empty() && !line.is_part;
    const bool follows_rotation =
        row == nullptr && std::cmp_equal(file.at.bytes, line.size_bytes) && owner.files.size() > 1;
    found_line found{.line = line,
                     .path = path,
                     .partition = owner.partition,
                     .offset = offsets->make(file.at),
                     .row = row,
                     .may_be_fragment = is_cut_off || follows_rotation};
    return handle(found);
  };
  const bool is_at_start = file.at.bytes == 0;
  const auto check_layout = [&](const csv_layout& layout) { return check_header(owner, file, layout); };
  MOLDAU_TRY_ASSIGN(const auto outcome,
                    reader_.read(*file.content, file.at, file.csv, rest, lines_left, pass_on, check_layout));
  if (const std::string warning = reader_.take_warning(); !warning.empty()) report(path + ": " + warning);
  if (is_at_start && file.csv && file.csv->layout().title_lines > 0) {
    context_->log(connect::severity::info,
                  file.path + ": skipped the title above line " + std::to_string(file.csv->layout().title_lines + 1));
  }
  if (is_at_start && file.csv && file.csv->layout().units_line > 0) {
    context_->log(connect::severity::warning,
                  file.path + ": skipped line " + std::to_string(file.csv->layout().units_line) +
                      ", which has units or dashes. To read it as data, set csv.header=true");
  }
  if (outcome == line_reader::outcome::batch_full) return {};
  if (outcome == line_reader::outcome::replaced) {
    detach(file, now);
    return {};
  }
  file.is_drained = true;
  file.has_unfinished_line = outcome == line_reader::outcome::unfinished_line && rest == remainder::wait;
  if (is_archive) return finish_archive(owner, file);
  if (open_files_ <= open_files_max || file.path.empty()) return {};
  // A file that is read for the first time may be an old one. Searching for each of thousands would take long.
  if (is_at_start && !file.has_unfinished_line) {
    close(file);
  } else {
    close_quietest_file();
  }
  return {};
}

void log_set::close_quietest_file() {
  const auto need = [](const followed_file& file) { return std::pair(file.has_unfinished_line, file.changed_at); };
  followed_file* quietest = nullptr;
  std::size_t gone = 0;
  for (auto& [path, owner] : logs_) {
    for (followed_file& file : owner.files) {
      if (!file.content) continue;
      if (file.path.empty()) {
        ++gone;
      } else if (quietest == nullptr || need(file) < need(*quietest)) {
        quietest = &file;
      }
    }
  }
  // Deleted and moved files can't be opened again. They are closed soon, and mustn't displace all others until then.
  if (quietest != nullptr && open_files_ > open_files_max + std::min(gone, open_files_max)) close(*quietest);
}

result<void> log_set::finish_archive(log& owner, followed_file& file) {
  if (file.content->is_truncated()) {
    report(file.path + " ends in the middle of its compressed data; waiting for the rest");
    return {};
  }
  if (file.path.empty()) return {};
  MOLDAU_TRY_ASSIGN(auto compressed, open_or_report(file.path, false));
  if (!compressed) return {};
  MOLDAU_TRY_ASSIGN(const file_status status, compressed->status());
  if (status != file.status) return {};
  MOLDAU_TRY(file.at.move_to(status.size_bytes, *compressed));
  file.is_finished_archive = true;
  owner.needs_checkpoint = true;
  close(file);
  return {};
}

void log_set::close(followed_file& file) {
  if (file.content) --open_files_;
  file.content.reset();
}

void log_set::detach(followed_file& file, time_point now) {
  close(file);
  file.is_located = false;
  file.path.clear();
  file.changed_at = now;
  next_scan_ = now;
}

void log_set::report(const std::string& problem) {
  constexpr std::size_t remembered_problems_max = 10'000;
  if (reported_problems_.size() == remembered_problems_max) reported_problems_.clear();
  if (reported_problems_.insert(problem).second) context_->log(connect::severity::warning, problem);
}

result<std::optional<log_file>> log_set::open_or_report(const std::string& path, bool decompresses) {
  auto opened = log_file::open(path, decompresses);
  // One unreadable file shouldn't stop the others, but a task that has only one must not look healthy.
  if (opened || (options_.selection.is_literal && path == options_.selection.patterns.front().text)) return opened;
  report(opened.error().message);
  return std::nullopt;
}

}  // namespace moldau::connectors::file
