#include <arrow/io/interfaces.h>
#include <arrow/memory_pool.h>
#include <parquet/column_writer.h>
#include <parquet/file_writer.h>
#include <parquet/schema.h>

#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "output.hpp"
#include "parquet.hpp"

namespace moldau::connectors::parquet_format {
namespace {

std::shared_ptr<const parquet::LogicalType> annotation_of(const schema_node& node) {
  using parquet::LogicalType;
  switch (node.logical) {
    case logical_type::string:
      return LogicalType::String();
    case logical_type::uuid:
      return LogicalType::UUID();
    case logical_type::decimal:
      return LogicalType::Decimal(node.precision, node.scale);
    case logical_type::date:
      return LogicalType::Date();
    case logical_type::time:
      return LogicalType::Time(false, LogicalType::TimeUnit::MICROS);
    case logical_type::timestamp:
    case logical_type::utc_timestamp:
      return LogicalType::Timestamp(node.logical == logical_type::utc_timestamp, LogicalType::TimeUnit::MICROS);
    case logical_type::list:
      return LogicalType::List();
    case logical_type::map:
      return LogicalType::Map();
    default:
      return LogicalType::None();
  }
}

parquet::schema::NodePtr to_parquet_node(const schema_node& node) {
  using parquet::Repetition;
  using parquet::Type;
  constexpr Repetition::type repetitions[] = {Repetition::REQUIRED, Repetition::OPTIONAL, Repetition::REPEATED};
  constexpr Type::type types[] = {Type::UNDEFINED, Type::BOOLEAN, Type::INT32,      Type::INT64,
                                  Type::FLOAT,     Type::DOUBLE,  Type::BYTE_ARRAY, Type::FIXED_LEN_BYTE_ARRAY};
  const Repetition::type repeats = repetitions[static_cast<std::size_t>(node.repeats)];
  if (node.physical != physical_type::group) {
    return parquet::schema::PrimitiveNode::Make(node.name, repeats, annotation_of(node),
                                                types[static_cast<std::size_t>(node.physical)], node.length,
                                                node.field_id);
  }
  parquet::schema::NodeVector children;
  for (const schema_node& child : node.children) children.push_back(to_parquet_node(child));
  const auto annotation = node.logical == logical_type::none ? nullptr : annotation_of(node);
  return parquet::schema::GroupNode::Make(node.name, repeats, children, annotation, node.field_id);
}

template <typename Writer>
void write_values(parquet::ColumnWriter& to, const column_batch& batch, const void* values) {
  static_cast<Writer&>(to).WriteBatch(std::ssize(batch.definition_levels), batch.definition_levels.data(),
                                      batch.repetition_levels.data(), static_cast<const typename Writer::T*>(values));
}

void write_batch(parquet::ColumnWriter& to, const column_batch& batch) {
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(batch.values.data());
  switch (to.type()) {
    case parquet::Type::BOOLEAN:
      return write_values<parquet::BoolWriter>(to, batch, bytes);
    case parquet::Type::INT32:
      return write_values<parquet::Int32Writer>(to, batch, bytes);
    case parquet::Type::INT64:
      return write_values<parquet::Int64Writer>(to, batch, bytes);
    case parquet::Type::FLOAT:
      return write_values<parquet::FloatWriter>(to, batch, bytes);
    case parquet::Type::DOUBLE:
      return write_values<parquet::DoubleWriter>(to, batch, bytes);
    case parquet::Type::BYTE_ARRAY: {
      const std::vector<parquet::ByteArray> arrays(batch.byte_arrays.begin(), batch.byte_arrays.end());
      return write_values<parquet::ByteArrayWriter>(to, batch, arrays.data());
    }
    default: {
      std::vector<parquet::FixedLenByteArray> arrays;
      const auto length = static_cast<std::size_t>(to.descr()->type_length());
      for (std::size_t at = 0; at < batch.values.size(); at += length) arrays.emplace_back(bytes + at);
      return write_values<parquet::FixedLenByteArrayWriter>(to, batch, arrays.data());
    }
  }
}

/// This part of Arrow reports errors as exceptions.
result<void> catch_arrow_errors(const auto& action) {
  try {
    action();
    return {};
  } catch (const std::exception& thrown) {
    return connect::fatal(std::string("Arrow couldn't write Parquet: ") + thrown.what());
  }
}

class arrow_column_file final : public column_file {
 public:
  void open(const schema_node& root, arrow::Compression::type codec, std::optional<int> level) {
    parquet::WriterProperties::Builder properties;
    properties.memory_pool(arrow::system_memory_pool())->compression(codec);
    if (level && arrow::util::Codec::SupportsCompressionLevel(codec)) properties.compression_level(*level);
    const auto columns = std::static_pointer_cast<parquet::schema::GroupNode>(to_parquet_node(root));
    writer_ = parquet::ParquetFileWriter::Open(stream_, columns, properties.build());
    rows_ = writer_->AppendBufferedRowGroup();
  }

  result<void> append(std::span<const column_batch> columns) override {
    return catch_arrow_errors([&] {
      for (std::size_t i = 0; i < columns.size(); ++i) write_batch(*rows_->column(static_cast<int>(i)), columns[i]);
    });
  }

  result<std::string> finish() override {
    MOLDAU_TRY(catch_arrow_errors([&] { writer_->Close(); }));
    std::string out;
    stream_->move_to(out);
    return out;
  }

 private:
  std::shared_ptr<collecting_stream> stream_ = std::make_shared<collecting_stream>();
  std::unique_ptr<parquet::ParquetFileWriter> writer_;
  parquet::RowGroupWriter* rows_ = nullptr;
};

}  // namespace

result<std::unique_ptr<column_file>> make_column_file(const schema_node& root, std::string_view codec,
                                                      std::optional<int> level) {
  MOLDAU_TRY_ASSIGN(const auto compression, compression_named(codec));
  auto file = std::make_unique<arrow_column_file>();
  MOLDAU_TRY(catch_arrow_errors([&] { file->open(root, compression, level); }));
  return file;
}

}  // namespace moldau::connectors::parquet_format
