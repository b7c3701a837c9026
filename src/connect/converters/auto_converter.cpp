#include "connect/converters/auto_converter.hpp"

#include <fmt/format.h>

#include "connect/converters/checked_settings.hpp"
#include "connect/converters/registry_converter.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/connector.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::connect {

config_definition auto_converter::definition() {
  config_key form{.name = "form",
                  .default_value = "auto",
                  .importance = importance::high,
                  .doc = "How the data is encoded. Binary numbers and windows aren't detected."};
  for (int i = 0; i <= std::to_underlying(records::form::session); ++i) {
    form.choices.emplace_back(name_of(static_cast<records::form>(i)));
  }
  config_definition out = registry_connection_keys();
  for (config_key& key : out) key.is_required = false;
  out.insert(out.begin(), std::move(form));
  out.push_back({.name = "replace.null.with.default",
                 .type = config_type::boolean,
                 .default_value = "false",
                 .importance = importance::low,
                 .doc = "Whether a null in JSON with its schema becomes its field's default."});
  out.push_back({.name = "wrapper.for.nullables",
                 .type = config_type::boolean,
                 .default_value = "false",
                 .importance = importance::low,
                 .doc = "Whether Protobuf's wrapper messages are read as their values. True in sinks."});
  out.push_back(
      {.name = "rows",
       .type = config_type::boolean,
       .importance = importance::high,
       .doc = "For a sink's values: whether it gets the rows in change events and documents, with readable dates, "
              "times and decimals. Unset: as moldau.rows says."});
  return out;
}

result<void> auto_converter::configure(const settings& with, bool is_key) {
  MOLDAU_TRY(check_settings(definition(), with));
  is_key_ = is_key;
  if (!with.text("rows").empty()) wants_rows_ = with.flag("rows");
  if (with.flag("wrapper.for.nullables")) wrappers_.emplace();
  has_registry_ = !with.text("schema.registry.url").empty();
  MOLDAU_TRY_ASSIGN(configured_form_, records::parse_form(detail::trim(with.text("form"))));
  records::reader_options options{
      .is_key = is_key, .form = configured_form_, .fractions = values::json_fractions::float64};
  if (has_registry_) {
    MOLDAU_TRY_ASSIGN(options.registry, make_registry_client(with));
  } else if (needs_registry(configured_form_)) {
    return fail(errc::invalid_argument,
                fmt::format("the form {} needs {}.converter.schema.registry.url", name_of(configured_form_), role()));
  }
  reader_.emplace(std::move(options));
  return envelopes_.configure(
      settings(json_converter::definition(),
               {{"replace.null.with.default", std::string(with.text("replace.null.with.default"))}}),
      is_key);
}

result<typed_value> auto_converter::from_record(std::string_view topic, const record_view& record) {
  const std::optional<bytes_view>& bytes = is_key_ ? record.key : record.value;
  if (!bytes) return typed_value{};
  const auto known = forms_.find(topic);
  if (configured_form_ != records::form::detect) {
    if (known == forms_.end()) forms_.emplace(topic, configured_form_);
    if (configured_form_ == records::form::envelope) return envelopes_.from_bytes(topic, bytes);
    MOLDAU_TRY_ASSIGN(records::decoded got, reader_->read(record));
    if (wrappers_ && got.form == records::form::protobuf) wrappers_->apply(got.content);
    return std::move(got.content);
  }
  // An empty Protobuf message has only its header.
  if (bytes->empty() && moldau::schema::find_id_header(record.headers, is_key_) == nullptr) {
    const bool is_empty_line = keeps_text_ && (known == forms_.end() || known->second == records::form::text);
    return is_empty_line ? typed_value{schema::string(), value("")} : typed_value{};
  }
  if (known != forms_.end() && known->second == records::form::envelope) {
    if (auto got = envelopes_.from_bytes(topic, bytes)) return got;
  }
  result<records::decoded> detected = detect(topic, record, *bytes);
  if (!detected && expects_bad_records_ && !has_registry_ && known == forms_.end() &&
      (records::apparent_schema_id(*bytes) || moldau::schema::find_id_header(record.headers, is_key_) != nullptr)) {
    detected.error().code = errc::invalid_config;
  }
  MOLDAU_TRY_ASSIGN(records::decoded got, std::move(detected));
  if (known == forms_.end()) {
    forms_.emplace(topic, got.form);
    if (log_) log_(fmt::format("the {}s of topic {} have the form {}", role(), topic, name_of(got.form)));
  } else if (got.form != known->second && !expects_bad_records_) {
    return bad_data(
        fmt::format("this {0} has the form {1}, but the topic's earlier {0}s had the form {2}. To read each in its own "
                    "form, and skip bad records, add errors.tolerance=all to the connector",
                    role(), name_of(got.form), name_of(known->second)));
  }
  if (wrappers_ && got.form == records::form::protobuf) wrappers_->apply(got.content);
  return std::move(got.content);
}

result<records::decoded> auto_converter::detect(std::string_view topic, const record_view& record, bytes_view bytes) {
  auto got = reader_->read(record);
  if (!got || got->form == records::form::envelope) {
    // Unlike the reader, JsonConverter can replace nulls with defaults, and ignores headers.
    auto opened = envelopes_.from_bytes(topic, bytes);
    if (opened && !bytes.empty())
      return records::decoded{.form = records::form::envelope, .content = *std::move(opened)};
  }
  if (!got) {
    const bool lacks_registry = !has_registry_ && moldau::schema::find_id_header(record.headers, is_key_) != nullptr;
    if (lacks_registry) got.error().message += ". " + advice("schema.registry.url=URL");
    return got;
  }
  if (got->form == records::form::bytes) return undetected(*got, bytes);
  if (keeps_text_ && (got->form == records::form::text || got->form == records::form::json)) {
    return records::decoded{.form = records::form::text, .content = {schema::string(), value(as_text(bytes))}};
  }
  if (got->form != records::form::text || is_key_) return got;
  const auto known = forms_.find(topic);
  if (known != forms_.end() && known->second == records::form::text) return got;
  // A damaged record looks like text too. So only a first record that can't be JSON makes a topic one of text, and only
  // for a task that would fail at the next JSON.
  auto scalar = reader_->read_as(records::form::json, record);
  const bool may_be_json = std::string_view("{[\"").contains(as_text(bytes).front());
  if (!scalar && !may_be_json && known == forms_.end() && !expects_bad_records_) return got;
  return scalar ? scalar : undetected(*got, bytes);
}

std::unexpected<error> auto_converter::undetected(const records::decoded& got, bytes_view bytes) const {
  const std::string note = got.note.empty() ? "" : fmt::format(" ({})", got.note);
  if (got.form == records::form::text) {
    // Skipping is advised only for a damaged object, because it would empty a topic of plain text.
    const std::string skipping =
        as_text(bytes).starts_with('{') ? "To skip such records, set errors.tolerance=all. " : "";
    return bad_data(fmt::format("the value isn't JSON{}. {}{} if the whole topic holds plain text", note, skipping,
                                advice("form=string")));
  }
  const std::string cause = fmt::format("the {} is binary data of {} bytes{}", role(), bytes.size(), note);
  if (!has_registry_ && records::apparent_schema_id(bytes)) {
    return bad_data(fmt::format("{}. {}. For a binary number, set {}.converter.form=int64 instead of the URL", cause,
                                advice("schema.registry.url=URL"), role()));
  }
  const std::string_view likely = bytes.size() == 8   ? (bytes[0] == std::byte{0} ? "int64" : "double")
                                  : bytes.size() == 4 ? "int32"
                                  : is_key_           ? "windowed"
                                                      : "bytes";
  return bad_data(
      fmt::format("{}. {}, or the form that its writer uses: int32, int64, double, windowed, session or bytes", cause,
                  advice(fmt::format("form={}", likely))));
}

std::string auto_converter::advice(std::string_view setting) const {
  return fmt::format("Add {0}.converter={1} and {0}.converter.{2} to the connector", role(), class_name, setting);
}

result<std::optional<shared_bytes>> auto_converter::to_bytes(std::string_view topic, const schema& type,
                                                             const value& in) {
  using records::form;
  const auto known = forms_.find(topic);
  const form as = known != forms_.end() ? known->second : configured_form_;
  if (as == form::detect || as == form::envelope) return envelopes_.to_bytes(topic, type, in);
  if (in.is_null()) return std::nullopt;
  if (as == form::json) {
    std::string json;
    MOLDAU_TRY(values::append_json(json, values::to_readable(type, in)));
    return shared_bytes::copy_of(as_bytes(json));
  }
  if ((as == form::text && in.kind() == value_kind::string) || (as == form::bytes && in.kind() == value_kind::bytes)) {
    return shared_bytes::copy_of(in.bytes());
  }
  // A sink writes only dead letters whose original bytes are gone, and an envelope can hold any of them.
  if (!forms_.empty()) return envelopes_.to_bytes(topic, type, in);
  return bad_data(
      fmt::format("AutoConverter can't write this {0} in the form {1}. Set {0}.converter to that form's own converter",
                  role(), name_of(as)));
}

}  // namespace moldau::connect
