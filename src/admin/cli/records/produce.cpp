#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <mutex>

#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_limits.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/records/expiry_guard.hpp"
#include "admin/cli/records/produce_json.hpp"
#include "admin/cli/records/produce_partitions.hpp"
#include "admin/cli/records/schema_records.hpp"
#include "admin/cli/text/escapes.hpp"
#include "admin/cli/text/json_reader.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {

namespace {

class sender {
 public:
  sender(const context& in, const produce_arguments& told)
      : told_(told), json_records_(in, told), expiry_(in, told.topic), work_("producing") {}

  result<void> open(const context& in) {
    MOLDAU_TRY(open_encoder(in, told_.key_schema, "key", key_encoder_));
    MOLDAU_TRY(open_encoder(in, told_.value_schema, "value", value_encoder_));
    MOLDAU_TRY_ASSIGN(auto properties, in.client_properties());
    if (told_.codec) properties["compression.type"] = *told_.codec;
    if (told_.acks) properties["acks"] = *told_.acks;
    properties.try_emplace("delivery.timeout.ms", std::to_string(in.timeout_ms));
    properties.try_emplace("max.block.ms", std::to_string(in.timeout_ms));
    properties.try_emplace("batch.size", "65536");
    // The last of what waits has to leave in time as well. Larger records need the usual room.
    if (!properties.contains("max.request.size")) properties.try_emplace("buffer.memory", bytes_within(in.timeout_ms));
    MOLDAU_TRY_ASSIGN(auto options, client::producer_options::from_properties(properties));
    note_silence(options.client, std::min(options.max_block_ms, options.delivery_timeout_ms));
    options.on_delivery = [this](const client::delivery_report& done) { on_delivery(done); };
    MOLDAU_TRY_ASSIGN(auto made, client::producer::make(std::move(options)));
    {
      const std::lock_guard held(sending_);
      producer_.emplace(std::move(made));
    }
    for (const std::string& header : told_.headers) {
      const std::size_t at = header.find('=');
      if (at == 0) return fail(errc::invalid_argument, fmt::format("'{}' isn't a header: write name=value", header));
      headers_.emplace_back(header.substr(0, at),
                            at == std::string::npos ? std::nullopt : std::optional(header.substr(at + 1)));
    }
    if (told_.key_delimiter) key_delimiter_ = unescape(*told_.key_delimiter);
    return {};
  }

  /// What is sent from now on stands in this file.
  void begin(const std::string& path) {
    const std::lock_guard held(sending_);
    paths_.push_back(path == "-" ? "standard input" : path);
    line_ = 0;
  }

  /// A line, or a whole file. Errors name it.
  result<void> send(std::string text) {
    const std::lock_guard held(sending_);
    ++line_;
    // The parser would stop at a zero byte. Any other control character is refused in its place.
    if (told_.json) std::ranges::replace(text, '\0', '\1');
    return named(told_.json ? send_json(json::parse(text, nullptr, false), text) : send_record(split(std::move(text))));
  }
  /// The value that begins in that line, or why there is none. Errors name the line.
  result<void> send(std::uint64_t line, const result<json>& value, std::string_view source) {
    const std::lock_guard held(sending_);
    line_ = line;
    return named(value ? send_json(*value, source) : std::unexpected(value.error()));
  }

  /// Waits for the reports; nothing, or the first failure.
  result<void> finish() {
    MOLDAU_TRY(producer_->flush().get());
    {
      const std::lock_guard held(sending_);
      producer_.reset();
    }
    const std::lock_guard held(mutex_);
    if (!failure_) return {};
    return fail(failure_->code, fmt::format("{}: {}", place(failed_at_), failure_->message));
  }

  /// Ends the process once what was read is delivered. From the interrupt's thread: the other one may be waiting for
  /// input.
  [[noreturn]] void interrupt() {
    io::let_next_interrupt_end();
    const std::lock_guard held(sending_);
    if (producer_) static_cast<void>(producer_->flush().get());
    io::clear_progress();
    if (has_failed()) tell_how_far();
    io::end_interrupted();
  }

  /// After a failure.
  void tell_how_far() const {
    if (sent_ == 0) return;
    if (failed_ == 0) {
      io::tell(fmt::format("  reading stopped at {}: {} delivered\n", place(here()),
                           counted(sent_, "record was", "records were")));
      return;
    }
    // The others of its batch aren't there either.
    const std::string first =
        first_failed_ == failed_at_ ? "" : fmt::format("; the first of them is {}", place(first_failed_));
    io::tell(fmt::format("  reading stopped at {}: {} of {} records sent were not delivered{}\n", place(here()),
                         failed_.load(), sent_, first));
  }

  void show(const io::input& from) { work_.show(from.read_bytes(), from.total_bytes(), sent_); }
  [[nodiscard]] bool has_failed() const { return failed_ > 0; }
  [[nodiscard]] std::uint64_t sent() const { return sent_; }

 private:
  /// A record's place in the input, as the producer's tag: the file's number and the line.
  static constexpr unsigned line_bits = 40;
  [[nodiscard]] std::uint64_t here() const { return (paths_.size() - 1) << line_bits | line_; }
  [[nodiscard]] std::string place(std::uint64_t tag) const {
    const std::string& path = paths_[tag >> line_bits];
    const std::uint64_t line = tag & ((std::uint64_t{1} << line_bits) - 1);
    return told_.whole_files ? path : fmt::format("{}, line {}", path, line);
  }
  [[nodiscard]] result<void> named(result<void> sent) const {
    if (sent) return sent;
    const error& why = sent.error();
    return fail(why.code, fmt::format("{}: {}", place(here()), why.message.empty() ? name(why.code) : why.message));
  }

  result<void> open_encoder(const context& in, const schema_choice& chosen, std::string_view role,
                            std::optional<schema_encoder>& into) const {
    if (chosen.source.empty()) return {};
    MOLDAU_TRY_ASSIGN(into,
                      schema_encoder::open(in, chosen.source, fmt::format("{}-{}", told_.topic, role), chosen.message));
    return {};
  }

  [[nodiscard]] parsed_record split(std::string line) const {
    parsed_record out;
    const std::size_t at = key_delimiter_.empty() ? std::string::npos : line.find(key_delimiter_);
    if (at != std::string::npos) {
      out.key = line.substr(0, at);
      line.erase(0, at + key_delimiter_.size());
    }
    out.value = std::move(line);
    return out;
  }

  result<void> send_json(const json& value, std::string_view source) {
    MOLDAU_TRY_ASSIGN(auto record, json_records_.parse(value, source));
    MOLDAU_TRY(partitions_.adjust(*producer_, value, record));
    if (record.timestamp_ms >= 0) MOLDAU_TRY(expiry_.check(*producer_, *record.timestamp_ms));
    return send_record(std::move(record));
  }

  result<void> send_record(parsed_record record) {
    if (!record.key && told_.key) record.key = told_.key;
    if (told_.empty_is_null) {
      if (record.key && record.key->empty()) record.key.reset();
      if (record.value && record.value->empty()) record.value.reset();
    }
    if (key_encoder_ && record.key) {
      MOLDAU_TRY_ASSIGN(record.key, key_encoder_->encode(*record.key));
    }
    if (value_encoder_ && record.value) {
      MOLDAU_TRY_ASSIGN(record.value, value_encoder_->encode(*record.value));
    }
    std::vector<header_view> headers;
    for (const auto* from : {&headers_, &record.headers}) {
      for (const auto& [name, value] : *from) {
        headers.push_back({name, value ? std::optional(as_bytes(*value)) : std::nullopt});
      }
    }
    client::outgoing_record out{.topic = told_.topic, .headers = headers, .timestamp_ms = record.timestamp_ms};
    if (record.key) out.key = as_bytes(*record.key);
    if (record.value) out.value = as_bytes(*record.value);
    const auto partition = record.partition ? record.partition : told_.partition;
    if (partition) out.partition = partition_id(*partition);
    MOLDAU_TRY(producer_->send(out, here()));
    ++sent_;
    return {};
  }

  void on_delivery(const client::delivery_report& done) {
    if (done.error == nullptr) return;
    const std::lock_guard held(mutex_);
    first_failed_ = failed_ == 0 ? done.tag : std::min(first_failed_, done.tag);
    // What is cancelled failed for another record, whose line is the one to mend.
    const bool is_cause = done.error->code != errc::cancelled;
    if (!failure_ || (is_cause && failure_->code == errc::cancelled)) {
      failure_ = *done.error;
      failed_at_ = done.tag;
    }
    ++failed_;
  }

  const produce_arguments& told_;
  json_record_parser json_records_;
  imported_partitions partitions_{told_};
  expiry_guard expiry_;
  io::progress work_;
  std::vector<std::pair<std::string, std::optional<std::string>>> headers_;
  std::string key_delimiter_;
  std::optional<schema_encoder> key_encoder_;
  std::optional<schema_encoder> value_encoder_;
  /// Guards what follows, down to `producer_`, which the interrupt's thread uses too.
  std::mutex sending_;
  std::vector<std::string> paths_;
  std::uint64_t line_ = 0;
  std::uint64_t sent_ = 0;
  std::optional<client::producer> producer_;
  std::atomic<std::uint64_t> failed_ = 0;
  std::mutex mutex_;
  std::optional<error> failure_;
  std::uint64_t failed_at_ = 0;
  std::uint64_t first_failed_ = 0;
};

/// Sends records as JSON has them, up to the first failure.
result<void> send_values(sender& to, io::input& from, char delimiter) {
  json_reader values(from, delimiter);
  while (!to.has_failed()) {
    auto next = values.next();
    if (next && !*next) return {};
    result<json> value = next ? result<json>(*std::move(*next)) : std::unexpected(next.error());
    MOLDAU_TRY(to.send(values.line(), value, values.source()));
    to.show(from);
  }
  return {};
}

/// Sends what the files hold, up to the first failure.
result<void> send_all(sender& to, const produce_arguments& told, char delimiter) {
  const std::vector<std::string> files = told.files.empty() ? std::vector<std::string>{"-"} : told.files;
  for (const std::string& path : files) {
    if (told.whole_files) {
      MOLDAU_TRY_ASSIGN(const std::string content, io::read_record_file(path));
      to.begin(path);
      MOLDAU_TRY(to.send(content));
      continue;
    }
    const auto form = delimiter == '\n' && !told.raw ? io::content::text : io::content::bytes;
    MOLDAU_TRY_ASSIGN(const auto input, io::open_input(path, form));
    to.begin(path);
    if (told.json) {
      MOLDAU_TRY(send_values(to, *input, delimiter));
      continue;
    }
    std::string line;
    while (true) {
      if (to.has_failed()) return {};
      MOLDAU_TRY_ASSIGN(const bool more, input->next(delimiter, line));
      if (!more) break;
      MOLDAU_TRY(to.send(line));
      to.show(*input);
    }
  }
  return {};
}

}  // namespace

int produce(const context& in, const produce_arguments& told) {
  const std::string delimiter = unescape(told.delimiter);
  if (delimiter.size() != 1) return report_usage("the delimiter of records must be one byte");
  sender to(in, told);
  // Before the client's thread starts, so that the signals are held back on it too.
  const io::on_interrupt stop([&] { to.interrupt(); });
  if (auto opened = to.open(in); !opened) return report(opened.error());
  const auto read = send_all(to, told, delimiter.front());
  const auto delivered = to.finish();
  int code = exit_ok;
  if (!read) code = report(in, read.error());
  if (!delivered) code = report(in, delivered.error(), fmt::format("producing to '{}'", told.topic));
  if (code != exit_ok) {
    to.tell_how_far();
    return code;
  }
  if (in.output == output_form::json) print_json({{"topic", told.topic}, {"delivered", to.sent()}});
  return exit_ok;
}

}  // namespace moldau::cli
