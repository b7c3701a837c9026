#include "source.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/task_note.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::connectors::file {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr std::int64_t idle_wait_ms = 200;

/// A number may get more digits.
bool is_complete_json(std::string_view line) {
  const std::string_view text = connect::detail::trim(line);
  return text.empty() || (text.find_first_of("-0123456789") != 0 && values::parse_record_json(text).has_value());
}

}  // namespace

config_definition file_source::definition() {
  config_definition keys = {
      {.name = "file",
       .importance = importance::high,
       .doc = "The file to read; without it and without files: standard input"},
      {.name = "files",
       .type = config_type::list,
       .importance = importance::high,
       .doc = "Files to read, as patterns of the shell: /var/log/app/*.log"},
      {.name = "topic", .is_required = true, .importance = importance::high, .doc = "Where the lines go"},
      {.name = "batch.size",
       .type = config_type::int32,
       .default_value = "2000",
       .importance = importance::low,
       .doc = "How many lines come at once",
       .least = 1},
      {.name = "format",
       .default_value = "lines",
       .doc = "lines: each line is a text; json: each line is a document; csv: each row is a structure",
       .choices = {"lines", "json", "csv"}},
      {.name = "json.errors",
       .default_value = "fail",
       .doc = "What becomes of lines that are no JSON: fail stops the task, skip leaves them out with a warning, text "
              "sends them as they are",
       .choices = {"fail", "skip", "text"}},
      {.name = "multiline.start",
       .doc =
           "A regular expression for the beginning of a log entry, such as [0-9]{4}- for a date. Other lines, such as "
           "those of a stack trace, stay in the record of the entry before them",
       .check = values::check_java_pattern},
      {.name = "filename.as",
       .default_value = "none",
       .doc = "Gives each record the path of its log: header puts it into the header 'filename', and key into the key",
       .choices = {"none", "header", "key"}},
      {.name = "encoding",
       .default_value = "UTF-8",
       .doc = "The files' encoding, such as ISO-8859-1 or UTF-16LE; a byte-order mark overrides it",
       .check = [](std::string_view name) -> std::string {
         const auto made = line_splitter::open(name);
         return made ? "" : made.error().message;
       }},
      {.name = "encoding.errors",
       .doc = "Bytes that aren't valid in the encoding: replace sends U+FFFD with a warning, fail stops the task. "
              "The default is replace, and fail for CSV",
       .choices = {"replace", "fail"}},
      {.name = "start",
       .default_value = "beginning",
       .doc = "Where files are read from that were there before the connector: beginning or end",
       .choices = {"beginning", "end"}},
      {.name = "last.line.wait.ms",
       .type = config_type::int64,
       .default_value = "10000",
       .importance = importance::low,
       .doc = "A last line without its end is sent when nothing was written for so long; -1: never",
       .least = -1},
      {.name = "line.max.bytes",
       .type = config_type::int64,
       .default_value = "67108864",
       .importance = importance::low,
       .doc = "Longer lines come in parts",
       .least = 1024,
       .most = 1 << 30},
  };
  std::ranges::move(csv_options::definition(), std::back_inserter(keys));
  return keys;
}

std::vector<config_mistake> file_source::check(const settings& with) {
  std::vector<config_mistake> out = csv_options::check(with);
  const bool has_file = !with.text("file").empty();
  const std::vector<std::string> patterns = with.list("files");
  if (has_file && !patterns.empty()) out.push_back({"files", "Use only one of file and files"});
  if (std::ranges::any_of(patterns, [](const std::string& pattern) { return pattern.contains("**"); })) {
    out.push_back({"files", "** isn't supported: give a pattern for each depth, such as logs/*.log,logs/*/*.log"});
  }
  if (std::ranges::any_of(patterns, [](const std::string& pattern) { return name_in(pattern).empty(); })) {
    out.push_back({"files", "Each pattern must end with a file's name, such as logs/*"});
  }
  if (!has_file && patterns.empty() && with.text("start") == "end") {
    out.push_back({"start", "Standard input can't be read from its end"});
  }
  if (!has_file && patterns.empty() && with.text("format") == "csv") {
    out.push_back({"format", "CSV needs file or files: standard input can't be read as CSV"});
  }
  if (!with.text("multiline.start").empty() && (with.text("format") != "lines" || (!has_file && patterns.empty()))) {
    out.push_back({"multiline.start", "multiline.start needs format=lines, and file or files"});
  }
  if (const std::string_view start = with.text("multiline.start"); start.contains("d{") && !start.contains('\\')) {
    out.push_back({"multiline.start",
                   R"(The pattern has d{ without a backslash. In a properties file, write \\d or [0-9] for a digit)"});
  }
  if (!has_file && patterns.empty() && with.text("filename.as") != "none") {
    out.push_back({"filename.as", "Standard input has no file name"});
  }
  const auto is_changed = [&](const config_key& key) {
    return with.has(key.name) && with.text(key.name) != key.default_value;
  };
  if (with.text("format") != "csv" && std::ranges::any_of(csv_options::definition(), is_changed)) {
    out.push_back({"format", "The csv.* settings need format=csv"});
  }
  if (with.has("topic") && connect::detail::trim(with.text("topic")).empty()) {
    out.push_back({"topic", "The topic must not be empty"});
  }
  return out;
}

result<std::vector<properties>> file_source::task_configs(std::int32_t most) {
  if (settings({}, given_).list("files").empty()) return std::vector{given_};
  std::vector<properties> out;
  const auto count = std::max(most, 1);
  for (std::int32_t i = 0; i < count; ++i) {
    out.push_back(given_);
    out.back()["moldau.task.index"] = std::to_string(i);
    out.back()["moldau.task.count"] = std::to_string(count);
  }
  return out;
}

result<bool> file_source::alter_offsets(const settings& with, std::span<const std::pair<value, value>> offsets) {
  if (with.text("file").empty() && with.text("files").empty()) {
    return fatal("Standard input has no offsets that could be changed");
  }
  for (const auto& [partition, offset] : offsets) {
    if (partition["filename"].text().empty()) return fatal("The partition needs a \"filename\"");
    if (!offset.is_null()) MOLDAU_TRY(read_offset(offset));
  }
  return true;
}

result<void> file_source_task::start(const settings& with, source_context& context) {
  context_ = &context;
  note_.emplace(context);
  topic_ = with.text("topic");
  has_json_ = with.text("format") == "json";
  json_errors_ = with.text("json.errors");
  has_filename_key_ = with.text("filename.as") == "key";
  has_filename_header_ = with.text("filename.as") == "header";
  joins_lines_ = !with.text("multiline.start").empty();
  std::optional<line_joiner> joiner;
  if (joins_lines_) {
    const std::string pattern(with.text("multiline.start"));
    const auto warn = [&context, pattern] {
      context.log(severity::warning, "no line has begun with multiline.start (" + pattern +
                                         "), so all lines are joined; correct the pattern");
    };
    MOLDAU_TRY_ASSIGN(joiner, line_joiner::open(pattern, warn));
  }
  std::optional<csv_options> csv;
  if (with.text("format") == "csv") csv = csv_options::read(with);
  skips_bad_rows_ = csv && csv->skips_bad_rows;
  fails_on_invalid_bytes_ = with.has("encoding.errors") ? with.text("encoding.errors") == "fail" : csv.has_value();
  batch_lines_ = static_cast<std::size_t>(with.integer("batch.size"));
  MOLDAU_TRY_ASSIGN(
      line_splitter splitter,
      line_splitter::open(with.text("encoding"), static_cast<std::size_t>(with.integer("line.max.bytes"))));
  file_selection selection = select_files(with);
  if (selection.patterns.empty()) {
    input_splitter_ = std::move(splitter);
    return {};
  }
  logs_.emplace(
      log_set::options{
          .selection = std::move(selection),
          .starts_at_end = with.text("start") == "end",
          .last_line_wait_ms = with.integer("last.line.wait.ms"),
          .csv = std::move(csv),
          .is_complete_line = has_json_ && json_errors_ != "text" ? line_reader::line_check(is_complete_json) : nullptr,
          .joiner = std::move(joiner)},
      std::move(splitter), context);
  // The end for start=end is fixed before the task counts as running.
  return logs_->scan(now_());
}

file_selection file_source_task::select_files(const settings& with) {
  if (const std::string_view path = with.text("file"); !path.empty()) {
    // The file's own offset tells whether the connector has run before.
    return {.patterns = {{.text = std::string(path), .is_new = true}}, .is_literal = true};
  }
  const std::int64_t index = with.integer("moldau.task.index");
  const std::int64_t count = std::max<std::int64_t>(with.integer("moldau.task.count"), 1);
  file_selection out{.task_index = static_cast<std::size_t>(index), .task_count = static_cast<std::size_t>(count)};
  for (const std::string& pattern : with.list("files")) {
    const auto marker = [&](std::int64_t task) { return value::map({{"filename", pattern}, {"task", task}}); };
    // Each task has a marker, since tasks start at different times. The first task's says how many there were: a task
    // that was added later takes over files that have been followed already.
    const value first = context_->stored_offset(marker(0));
    const bool has_marker = !context_->stored_offset(marker(index)).is_null();
    out.patterns.push_back(
        {.text = pattern, .is_new = !has_marker && (first.is_null() || index < first["tasks"].integer())});
    if (!has_marker) {
      start_markers_.emplace_back(marker(index), value::map({{"position", std::int64_t{0}}, {"tasks", count}}));
    }
  }
  return out;
}

result<void> file_source_task::add_line(log_set::found_line& found, std::vector<record>& to) {
  const line_splitter::line& line = found.line;
  const auto describe = [&](std::string_view problem) {
    const value& position = found.offset["position"];
    return found.path + (position.is_null() ? "" : " before byte " + std::to_string(position.integer())) + ": " +
           std::string(problem);
  };
  const auto refuse = [&](const std::string& problem, const std::string& advice) -> result<void> {
    if (!found.may_be_fragment) return fatal(problem + advice);
    context_->log(severity::warning, problem + "; skipped, because a rotation or the writer's end may have cut it");
    return {};
  };
  if (line.has_invalid_bytes && fails_on_invalid_bytes_) {
    return refuse(describe("a line isn't valid in the encoding"),
                  " (set encoding, such as windows-1252, or encoding.errors=replace)");
  }
  if ((line.has_invalid_bytes || line.is_part) && now_() >= next_warning_) {
    next_warning_ = now_() + std::chrono::minutes(1);
    const char* const too_long = joins_lines_ ? "a log entry is too long and is sent in parts; check that "
                                                "multiline.start matches the entries' first lines"
                                              : "a line is longer than line.max.bytes and is sent in parts";
    context_->log(severity::warning,
                  describe(line.is_part ? too_long : "bytes that aren't valid in the encoding became U+FFFD"));
  }
  static const schema text = schema::string();
  const auto add_record = [&](const schema& type, value content) {
    record& out = to.emplace_back();
    out.topic = topic_;
    out.value_schema = type;
    out.value = std::move(content);
    if (has_filename_key_) {
      out.key_schema = text;
      out.key = found.partition["filename"];
    }
    if (has_filename_header_) out.headers.push_back({"filename", text, found.partition["filename"]});
    out.source_partition = found.partition;
    out.source_offset = std::move(found.offset);
  };
  if (const csv_row* row = found.row) {
    if (!row->value.is_null()) add_record(row->value.type(), row->value);
    if (row->problem.empty()) return {};
    if (!skips_bad_rows_ && !row->is_totals) return refuse(describe(row->problem), "; csv.errors=skip goes on");
    context_->log(severity::warning, describe(row->problem) + "; skipped");
    task_note(*context_).count_skipped_record();
    return {};
  }
  if (has_json_) {
    if (connect::detail::trim(line.text).empty()) return {};
    auto document = values::parse_record_json(line.text);
    if (document) {
      add_record({}, *std::move(document));
      return {};
    }
    const std::string problem = describe("a line can't be read as JSON: " + document.error().message);
    const std::string_view content = connect::detail::trim(line.text);
    if (json_errors_ == "fail" && (content == "[" || content == "{" || content == "[{")) {
      return refuse(problem, std::string(". Each line must hold a whole document; convert the file with jq -c ") +
                                 (content == "{" ? "." : "'.[]'"));
    }
    if (json_errors_ == "fail") return refuse(problem, " (json.errors=skip or text goes on)");
    if (json_errors_ == "skip") {
      context_->log(severity::warning, problem + "; skipped");
      return {};
    }
  }
  add_record(text, value(line.text));
  return {};
}

result<std::vector<record>> file_source_task::poll() {
  if (failure_) return std::unexpected(*failure_);
  std::vector<record> out;
  if (const auto done = logs_ ? read_files(out) : read_input(out); !done) {
    failure_ = done.error();
    if (out.empty()) return std::unexpected(*failure_);
  }
  if (!logs_) return out;
  const missing_files_reason& missing = logs_->missing_files();
  note_->set(missing.is_fault ? "" : missing.text);
  // The worker shows the task as stalled, and polls again.
  if (out.empty() && missing.is_fault) return retriable(missing.text);
  return out;
}

result<void> file_source_task::read_files(std::vector<record>& to) {
  const auto now = now_();
  MOLDAU_TRY(logs_->scan(now));
  auto checkpoints = logs_->take_checkpoints();
  checkpoints.insert(checkpoints.end(), start_markers_.begin(), start_markers_.end());
  start_markers_.clear();
  for (auto& [partition, offset] : checkpoints) {
    to.push_back({.source_partition = std::move(partition), .source_offset = std::move(offset)});
  }
  if (!to.empty()) return {};

  const auto add = [&](log_set::found_line& found) {
    if (to.empty()) to.reserve(std::min<std::size_t>(batch_lines_, 2000));
    return add_line(found, to);
  };
  MOLDAU_TRY_ASSIGN(const std::size_t line_count, logs_->read(batch_lines_, now, add));
  if (line_count == 0) static_cast<void>(context_->wait_ms(idle_wait_ms));
  return {};
}

/// Standard input has no offsets, since it can't be read again.
result<void> file_source_task::read_input(std::vector<record>& to) {
  static const std::string name = "standard input";
  const value no_partition;
  if (input_used_ == 0) input_splitter_->begin_file(input_);
  const auto rest = is_input_over_ ? line_splitter::remainder::finish : line_splitter::remainder::wait;
  while (to.size() < batch_lines_) {
    const auto line = input_splitter_->next(input_, input_used_, rest);
    if (!line) break;
    input_used_ += line->size_bytes;
    log_set::found_line found{.line = *line, .path = name, .partition = no_partition, .offset = {}};
    MOLDAU_TRY(add_line(found, to));
  }
  if (!to.empty()) return {};
  if (is_input_over_) {
    static_cast<void>(context_->wait_ms(1000));
    return {};
  }
  // The splitter needs the character before the next line.
  const std::size_t kept = std::min(input_used_, input_splitter_->unit_bytes());
  input_.erase(0, std::exchange(input_used_, kept) - kept);
  pollfd wanted{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
  if (::poll(&wanted, 1, 1000) <= 0) return {};
  char part[65536];
  const ssize_t got = ::read(STDIN_FILENO, part, sizeof part);
  if (got < 0) {
    if (errno == EINTR || errno == EAGAIN) return {};
    return fatal("Can't read standard input: " + std::string(std::strerror(errno)));
  }
  is_input_over_ = got == 0;
  input_.append(part, static_cast<std::size_t>(got));
  return {};
}

}  // namespace moldau::connectors::file
