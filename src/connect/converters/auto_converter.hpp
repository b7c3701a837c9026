#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "connect/converters/json_converter.hpp"
#include "connect/converters/protobuf_wrappers.hpp"
#include "connect/converters/record_converter.hpp"
#include "sql/records/reader.hpp"

namespace moldau::connect {

/// Detects the form of each topic's keys or values, and refuses a later record of another form. Any record that
/// JsonConverter reads as an envelope gives the same result here. Errors: as those of `registry_converter`.
class auto_converter final : public record_converter {
 public:
  static constexpr std::string_view class_name = "moldau.connect.AutoConverter";

  [[nodiscard]] static config_definition definition();

  result<void> configure(const settings& with, bool is_key) override;
  result<typed_value> from_record(std::string_view topic, const record_view& record) override;
  /// Writes an envelope, unless the topic's form is plain JSON, text or bytes.
  result<std::optional<shared_bytes>> to_bytes(std::string_view topic, const schema& type, const value& in) override;

  /// For a task that skips bad records. One odd record at its start must not make it skip all the others, so each
  /// record is read in its own form. A registry's format without its URL is `errc::invalid_config`, and no bad record,
  /// unless the topic has had records of another form.
  void expect_bad_records() { expects_bad_records_ = true; }
  /// For a sink that only writes values out as text: text and plain JSON are one form, and arrive as they are.
  void keep_text() { keeps_text_ = true; }
  /// `log` gets a line for each topic's form, on the thread that converts.
  void set_log(std::function<void(std::string)> log) { log_ = std::move(log); }
  /// The setting `rows`, which `sink_rows` applies.
  [[nodiscard]] std::optional<bool> wants_rows() const { return wants_rows_; }

 private:
  [[nodiscard]] result<records::decoded> detect(std::string_view topic, const record_view& record, bytes_view bytes);
  [[nodiscard]] std::unexpected<error> undetected(const records::decoded& got, bytes_view bytes) const;
  /// The sentence that tells how to set one of this converter's properties.
  [[nodiscard]] std::string advice(std::string_view setting) const;
  [[nodiscard]] std::string_view role() const { return is_key_ ? "key" : "value"; }

  bool is_key_ = false;
  bool has_registry_ = false;
  bool expects_bad_records_ = false;
  bool keeps_text_ = false;
  std::optional<bool> wants_rows_;
  records::form configured_form_ = records::form::detect;
  std::optional<records::reader> reader_;
  std::optional<wrapper_opener> wrappers_;
  json_converter envelopes_;
  std::map<std::string, records::form, std::less<>> forms_;
  std::function<void(std::string)> log_;
};

}  // namespace moldau::connect
