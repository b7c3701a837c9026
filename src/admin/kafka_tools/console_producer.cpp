#include <mutex>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/text.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::kafka_tools {
namespace {

/// Splits lines of the form `HEADERS<tab>KEY<tab>VALUE`, as Kafka's LineMessageReader does.
class line_reader {
 public:
  static result<line_reader> make(const arguments& given) {
    line_reader out;
    MOLDAU_TRY_ASSIGN(const auto chosen, given.properties("reader-config", "property reader-property"));
    for (const auto& [name, value] : chosen) {
      if (name == "null.marker") {
        out.null_marker_ = value;
        continue;
      }
      if (!out.settings_.contains(name)) return unsupported("the reader property " + name);
      if (value.empty()) return usage_error(name + " can't be empty");
      out.settings_[name] = value;
    }
    // Kafka takes this one as a regular expression.
    if (out.settings_.at("headers.separator").contains('\\')) return unsupported("a pattern in headers.separator");
    return out;
  }

  /// The record points into `line` and `headers`.
  result<client::outgoing_record> parse(std::string_view line, std::vector<header_view>& headers) const {
    client::outgoing_record out;
    MOLDAU_TRY_ASSIGN(const auto header_text, take_field(line, "parse.headers", "headers.delimiter"));
    MOLDAU_TRY_ASSIGN(const auto key, take_field(line, "parse.key", "key.separator"));
    if (header_text && header_text != null_marker_) MOLDAU_TRY(parse_headers(*header_text, headers));
    out.headers = headers;
    if (key) out.key = unless_null(*key);
    out.value = unless_null(line);
    return out;
  }

 private:
  [[nodiscard]] bool is_on(const std::string& name) const {
    return config::equal_ignoring_case(config::trimmed(settings_.at(name)), "true");
  }

  [[nodiscard]] std::optional<bytes_view> unless_null(std::string_view text) const {
    return text == null_marker_ ? std::nullopt : std::optional(as_bytes(text));
  }

  result<std::optional<std::string_view>> take_field(std::string_view& line, const std::string& flag,
                                                     const std::string& separator_name) const {
    if (!is_on(flag)) return std::nullopt;
    const std::string& separator = settings_.at(separator_name);
    const std::size_t at = line.find(separator);
    if (at == std::string_view::npos) {
      if (is_on("ignore.error")) return std::nullopt;
      return fail(errc::malformed, "no " + separator_name + " found");
    }
    const std::string_view field = line.substr(0, at);
    line.remove_prefix(at + separator.size());
    return field;
  }

  result<void> parse_headers(std::string_view text, std::vector<header_view>& into) const {
    const std::string& separator = settings_.at("headers.separator");
    while (!text.empty()) {
      const std::size_t end = text.find(separator);
      std::string_view header = text.substr(0, end);
      text.remove_prefix(end == std::string_view::npos ? text.size() : end + separator.size());
      MOLDAU_TRY_ASSIGN(const auto name, take_field(header, "parse.headers", "headers.key.separator"));
      into.push_back({name.value_or(header), name ? unless_null(header) : std::nullopt});
    }
    return {};
  }

  property_map settings_{{"parse.key", "false"},      {"key.separator", "\t"},    {"parse.headers", "false"},
                         {"headers.delimiter", "\t"}, {"headers.separator", ","}, {"headers.key.separator", ":"},
                         {"ignore.error", "false"}};
  std::optional<std::string> null_marker_;
};

result<client::producer_options> producer_options_of(const arguments& given) {
  MOLDAU_TRY_ASSIGN(const auto settings, client_settings(given));
  MOLDAU_TRY_ASSIGN(auto properties, settings.client_properties());
  for (const auto& [option, property] : {std::pair{"request-required-acks", "acks"},
                                         {"batch-size", "batch.size"},
                                         {"max-partition-memory-bytes", "batch.size"},
                                         {"timeout", "linger.ms"},
                                         {"max-block-ms", "max.block.ms"},
                                         {"max-memory-bytes", "buffer.memory"},
                                         {"message-send-max-retries", "retries"},
                                         {"retry-backoff-ms", "retry.backoff.ms"},
                                         {"request-timeout-ms", "request.timeout.ms"},
                                         {"metadata-expiry-ms", "metadata.max.age.ms"}}) {
    if (const auto value = given.value(option)) properties[property] = *value;
  }
  if (const auto codec = given.value("compression-codec")) {
    properties["compression.type"] = codec->empty() ? "gzip" : *codec;
  }
  return client::producer_options::from_properties(properties);
}

result<void> send_lines(const arguments& given, const line_reader& reader, client::producer& producer,
                        const std::function<result<void>()>& delivery_state) {
  const std::string topic = *given.value("topic");
  const bool is_synchronous = given.has("sync");
  MOLDAU_TRY_ASSIGN(const auto input, cli::io::open_input("-", cli::io::content::text));
  std::string line;
  for (std::uint64_t number = 1; delivery_state(); ++number) {
    MOLDAU_TRY_ASSIGN(const bool has_line, input->next('\n', line));
    if (!has_line) break;
    std::vector<header_view> headers;
    auto record = reader.parse(line, headers);
    if (record) record->topic = topic;
    const result<void> sent = record ? producer.send(*record, number) : std::unexpected(record.error());
    if (!sent) return fail(sent.error().code, fmt::format("line {}: {}", number, message_of(sent.error())));
    if (is_synchronous) MOLDAU_TRY(producer.flush().get());
  }
  return {};
}

/// Unlike Kafka's tool without --sync, it exits with 1 if a record isn't delivered.
result<void> run_console_producer(const arguments& given, const environment&) {
  MOLDAU_TRY(given.required("topic"));
  MOLDAU_TRY_ASSIGN(const auto reader, line_reader::make(given));
  MOLDAU_TRY_ASSIGN(auto options, producer_options_of(given));
  std::mutex state_mutex;
  result<void> delivered;
  const auto delivery_state = [&] {
    const std::lock_guard held(state_mutex);
    return delivered;
  };
  options.on_delivery = [&](const client::delivery_report& report) {
    if (report.error == nullptr) return;
    const std::lock_guard held(state_mutex);
    // A cancelled record failed because of another one.
    if (!delivered && delivered.error().code != errc::cancelled) return;
    delivered = fail(report.error->code, fmt::format("line {}: {}", report.tag, message_of(*report.error)));
  };
  std::mutex producer_mutex;
  std::optional<client::producer> producer;
  // Installed before the client's thread starts, which inherits the signal mask.
  const cli::io::on_interrupt flush_and_exit([&] {
    cli::io::let_next_interrupt_end();
    const std::lock_guard held(producer_mutex);
    if (producer) static_cast<void>(producer->flush().get());
    if (const auto state = delivery_state(); !state) cli::io::tell(state.error().message + "\n");
    cli::io::end_interrupted();
  });
  {
    const std::lock_guard held(producer_mutex);
    MOLDAU_TRY_ASSIGN(producer, client::producer::make(std::move(options)));
  }
  const auto read = send_lines(given, reader, *producer, delivery_state);
  MOLDAU_TRY(producer->flush().get());
  MOLDAU_TRY(delivery_state());
  return read;
}

}  // namespace

const tool console_producer_tool{
    .name = "kafka-console-producer",
    .options = {.flags = "sync",
                .single =
                    "bootstrap-server broker-list command-config producer.config reader-config topic "
                    "request-required-acks batch-size timeout max-block-ms max-memory-bytes max-partition-memory-bytes "
                    "message-send-max-retries retry-backoff-ms request-timeout-ms metadata-expiry-ms",
                .repeated = "command-property producer-property reader-property property",
                .optional = "compression-codec"},
    .run = run_console_producer};

}  // namespace moldau::kafka_tools
