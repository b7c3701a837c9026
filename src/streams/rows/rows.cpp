#include "moldau/streams/rows.hpp"

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <string>
#include <typeinfo>
#include <vector>

#include "streams/rows/row_decoder.hpp"
#include "streams/rows/row_sources.hpp"
#include "streams/topology/id_prefix_serde.hpp"

namespace moldau::streams {
namespace {

class decoded_value final : public any_value {
 public:
  decoded_value(row_decoding how, std::unique_ptr<any_value> plain)
      : decoder_(std::move(how)), plain_(std::move(plain)) {}

  [[nodiscard]] const void* get() const override { return plain_->get(); }
  void assign(const void* from) override { plain_->assign(from); }
  result<void> read(std::optional<bytes_view> from) override {
    plain_->assign(nullptr);
    MOLDAU_TRY_ASSIGN(const auto decoded, decoder_.decode(from));
    return plain_->read(decoded);
  }

 private:
  row_decoder decoder_;
  std::unique_ptr<any_value> plain_;
};

/// Decodes a record before another serde reads it. For source nodes only.
class decoding_serde final : public id_prefix_serde {
 public:
  decoding_serde(row_decoding how, serde_ptr plain) : how_(std::move(how)), plain_(std::move(plain)) {}

  [[nodiscard]] std::unique_ptr<any_value> make_value() const override {
    return std::make_unique<decoded_value>(how_, plain_->make_value());
  }
  result<void> write(const void* from, std::vector<std::byte>& out) const override { return plain_->write(from, out); }
  [[nodiscard]] const std::type_info* value_type() const override { return plain_->value_type(); }
  [[nodiscard]] bool needs_id_prefix() const override { return false; }
  [[nodiscard]] bool reads_id_headers() const override { return how_.registry != nullptr; }

 private:
  row_decoding how_;
  serde_ptr plain_;
};

/// All threads share it.
class column_clock {
 public:
  column_clock(const row_options& options, bool is_of_table)
      : column_(options.timestamp_column),
        has_registry_(options.registry != nullptr),
        row_({.is_of_table = is_of_table, .registry = options.registry}, rows_->make_value()) {}

  std::int64_t read_time_ms(const record_view& record, std::int64_t partition_time_ms) {
    const std::lock_guard held(mutex_);
    std::string room;
    const auto data = has_registry_ ? join_id_header(record, false, room) : record.value;
    const result<void> done = data ? row_.read(*data) : std::unexpected(data.error());
    if (!done) throw record_refused(done.error().code, done.error().message);
    // A deletion's own timestamp may be far ahead of the rows' times, and would close windows.
    if (row_.get() == nullptr) return std::max<std::int64_t>(partition_time_ms, 0);
    return value_at<row>(row_.get()).timestamp_ms(column_);
  }

 private:
  std::string column_;
  bool has_registry_;
  serde_ptr rows_ = make_serde<row>();
  std::mutex mutex_;
  decoded_value row_;
};

row_topic make_row_topic(std::string topic, const serde_ptr& values, const row_options& options, bool is_of_table) {
  const serde_ptr keys = make_serde<std::string>();
  const row_decoding key_decoding{.part = row_part::text_key, .is_of_table = is_of_table, .registry = options.registry};
  source_spec spec{.topics = {std::move(topic)},
                   .key = std::make_shared<decoding_serde>(key_decoding, keys),
                   .value = std::make_shared<decoding_serde>(
                       row_decoding{.is_of_table = is_of_table, .registry = options.registry}, values),
                   .offset_reset = options.offset_reset};
  if (!options.timestamp_column.empty()) {
    spec.timestamp_of =
        std::bind_front(&column_clock::read_time_ms, std::make_shared<column_clock>(options, is_of_table));
  }
  return {.topic = std::move(spec), .key = keys, .value = values, .load_first = options.load_first};
}

}  // namespace

flow_position detail::read_row_stream(const std::shared_ptr<topology>& in, std::string topic, const serde_ptr& values,
                                      const row_options& options) {
  return add_row_stream(in, make_row_topic(std::move(topic), values, options, false), {});
}

table_position detail::read_row_table(const std::shared_ptr<topology>& in, std::string topic, const serde_ptr& values,
                                      const row_options& options, const store_options& store, bool is_global) {
  if (is_global && options.offset_reset) in->add_mistake("a global table is read in full, so it takes no offset_reset");
  const row_topic source = make_row_topic(std::move(topic), values, options, true);
  return is_global ? add_global_row_table(in, source, store) : add_row_table(in, source, store);
}

}  // namespace moldau::streams
