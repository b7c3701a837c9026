#include <arrow/array/builder_binary.h>
#include <arrow/array/builder_decimal.h>
#include <arrow/array/builder_nested.h>
#include <arrow/array/builder_primitive.h>
#include <arrow/array/builder_time.h>
#include <arrow/io/interfaces.h>
#include <arrow/memory_pool.h>
#include <arrow/record_batch.h>
#include <arrow/table_builder.h>
#include <arrow/util/decimal.h>
#include <parquet/arrow/writer.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/values/padded_decimals.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "output.hpp"
#include "parquet.hpp"

namespace moldau::connectors::parquet_format {
namespace {

using connect::schema;
using connect::schema_type;
using connect::value;
using connect::value_kind;

/// Rows are held uncompressed until they make a row group of about this size.
constexpr std::size_t row_group_bytes = 32U << 20U;
/// The memory of an empty column's builder, and of its entry in each row group's metadata.
constexpr std::size_t column_overhead_bytes = 2048;
constexpr int nesting_max = 100;

result<void> to_result(const arrow::Status& status) {
  if (status.ok()) return {};
  return connect::fatal("Arrow couldn't write Parquet: " + status.ToString());
}

/// The Arrow type of a schema, and the kind of its values.
struct column {
  std::string name;
  schema type;
  value_kind kind = value_kind::null;
  std::shared_ptr<arrow::DataType> arrow_type = {};
  std::int32_t precision = 0;
  std::vector<column> children = {};

  [[nodiscard]] std::shared_ptr<arrow::Field> field() const {
    return arrow::field(name, arrow_type, type.is_optional());
  }
  [[nodiscard]] std::size_t count() const {
    std::size_t out = 1;
    for (const column& child : children) out += child.count();
    return out;
  }
};

result<column> column_of(std::string name, const schema& type, int depth);

result<void> choose_decimal(column& to) {
  to.kind = value_kind::decimal;
  if (to.type.scale() == values::padded_decimal_scale) {
    // No decimal of one scale holds all values of such a field.
    to.arrow_type = arrow::utf8();
    return {};
  }
  const auto declared = to.type.parameter("connect.decimal.precision");
  // 38 digits are the most that query engines read exactly.
  to.precision = declared ? connect::detail::parse<std::int32_t>(*declared).value_or(0) : 38;
  const std::int32_t scale = to.type.scale();
  if (to.precision < 1 || to.precision > 76 || scale < 0 || scale > to.precision) {
    return connect::bad_data("Parquet has no decimal with the precision " + std::to_string(to.precision) +
                             " and the scale " + std::to_string(scale) + " of the field " + to.name);
  }
  to.arrow_type = to.precision > 38 ? arrow::decimal256(to.precision, scale) : arrow::decimal128(to.precision, scale);
  return {};
}

result<void> choose_nested(column& to, int depth) {
  const auto add = [&](std::string name, const schema& type) -> result<void> {
    MOLDAU_TRY_ASSIGN(column child, column_of(std::move(name), type, depth + 1));
    to.children.push_back(std::move(child));
    return {};
  };
  if (to.kind == value_kind::array) {
    MOLDAU_TRY(add("element", to.type.items()));
    to.arrow_type = arrow::list(to.children[0].field());
  } else if (to.kind == value_kind::map) {
    MOLDAU_TRY(add("key", to.type.keys() ? to.type.keys().optional(false) : schema()));
    MOLDAU_TRY(add("value", to.type.items()));
    to.arrow_type = std::make_shared<arrow::MapType>(to.children[0].field(), to.children[1].field());
  } else {
    if (to.type.field_count() == 0) return connect::bad_data("Parquet can't hold " + to.name + ", which has no fields");
    arrow::FieldVector fields;
    for (std::size_t i = 0; i < to.type.field_count(); ++i) {
      MOLDAU_TRY(add(std::string(to.type.field_name(i)), to.type.field_type(i)));
      fields.push_back(to.children.back().field());
    }
    to.arrow_type = arrow::struct_(fields);
  }
  return {};
}

result<column> column_of(std::string name, const schema& type, int depth) {
  if (!type || depth > nesting_max)
    return connect::bad_data("The field " + name + " has no schema, or is nested too deeply");
  // Both enumerations have the same numbers.
  column out{.name = std::move(name), .type = type, .kind = static_cast<value_kind>(type.type())};
  if (type.type() >= schema_type::array) {
    MOLDAU_TRY(choose_nested(out, depth));
  } else if (type.name() == connect::decimal_name) {
    MOLDAU_TRY(choose_decimal(out));
  } else if (type.name() == connect::date_name) {
    out.kind = value_kind::date;
    out.arrow_type = arrow::date32();
  } else if (type.name() == connect::time_name) {
    out.kind = value_kind::time;
    out.arrow_type = arrow::time32(arrow::TimeUnit::MILLI);
  } else if (type.name() == connect::timestamp_name) {
    out.kind = value_kind::timestamp;
    out.arrow_type = arrow::timestamp(arrow::TimeUnit::MILLI, "UTC");
  } else if (const auto digits = type.parameter("moldau.timestamp.digits"); digits && out.kind == value_kind::int64) {
    // The worker gives Debezium's timestamps these parameters if the sink wants rows.
    const auto unit = digits == "3"   ? arrow::TimeUnit::MILLI
                      : digits == "6" ? arrow::TimeUnit::MICRO
                                      : arrow::TimeUnit::NANO;
    out.arrow_type = arrow::timestamp(unit, std::string(type.parameter("moldau.timestamp.zone").value_or("")));
  } else {
    const std::shared_ptr<arrow::DataType> plain[] = {arrow::boolean(), arrow::int8(),  arrow::int16(),
                                                      arrow::int32(),   arrow::int64(), arrow::float32(),
                                                      arrow::float64(), arrow::utf8(),  arrow::binary()};
    out.arrow_type = plain[static_cast<std::size_t>(type.type()) - 1];
  }
  return out;
}

template <typename Decimal>
arrow::Result<Decimal> decimal_of(const value& one) {
  bytes_view bytes = one.bytes();
  if (bytes.empty()) return Decimal();
  // A number may be padded with its sign.
  const auto is_padding = [&] {
    return bytes[0] == ((bytes[1] & std::byte{0x80}) == std::byte{0} ? std::byte{0} : std::byte{0xff});
  };
  while (bytes.size() > 1 && is_padding()) bytes = bytes.subspan(1);
  if (bytes.size() > sizeof(Decimal)) return arrow::Status::Invalid("too many digits");
  return Decimal::FromBigEndian(reinterpret_cast<const std::uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
}

bool fits_decimal(const column& in, const value& one) {
  if (in.arrow_type->id() == arrow::Type::STRING) {
    return one.scale() == in.type.scale() && std::cmp_less_equal(one.bytes().size(), connect::decimal_digits_max);
  }
  const auto number = decimal_of<arrow::Decimal256>(one);
  return number.ok() && number->FitsInPrecision(in.precision) && one.scale() == in.type.scale();
}

/// A required field that is null has its schema's default.
value or_default(const column& in, const value& one) {
  return one.is_null() && !in.type.is_optional() ? in.type.default_value().value_or(value()) : one;
}

/// Builders can't take half a row back, so everything that could be refused is checked first.
result<void> check_value(const column& in, const value& given) {
  const value one = or_default(in, given);
  const auto refuse = [&](const char* why) { return connect::bad_data("The field " + in.name + " " + why); };
  if (one.is_null()) return in.type.is_optional() ? result<void>() : refuse("is null, but isn't optional");
  if (one.kind() != in.kind) return refuse("has a value of another type than its schema");
  if (in.kind == value_kind::string && !connect::is_utf8(one.text())) return refuse("has text that isn't UTF-8");
  if (in.kind == value_kind::decimal && !fits_decimal(in, one)) {
    return refuse("has a decimal with another scale than its schema, or with too many digits");
  }
  if (in.kind == value_kind::structure && one.type() != in.type) {
    bool has_same_names = one.type().field_count() == in.children.size();
    for (std::size_t i = 0; has_same_names && i < in.children.size(); ++i) {
      has_same_names = one.type().field_name(i) == in.children[i].name;
    }
    if (!has_same_names) return refuse("has other fields than its schema");
  }
  for (std::size_t i = 0; i < one.items().size(); ++i) {
    MOLDAU_TRY(check_value(in.children[in.kind == value_kind::array ? 0 : i], one.items()[i]));
  }
  for (std::size_t i = 0; i < one.map_size(); ++i) {
    MOLDAU_TRY(check_value(in.children[0], one.map_key(i)));
    MOLDAU_TRY(check_value(in.children[1], one.map_value(i)));
  }
  return {};
}

/// Appends checked values to builders, and estimates their size.
struct row_appender {
  std::size_t size_bytes = 0;

  template <typename Builder>
  static arrow::Status number(arrow::ArrayBuilder& to, auto from) {
    return static_cast<Builder&>(to).Append(static_cast<typename Builder::value_type>(from));
  }

  arrow::Status nested(const column& in, const value& one, arrow::ArrayBuilder& to) {
    if (in.kind == value_kind::map) {
      auto& map = static_cast<arrow::MapBuilder&>(to);
      ARROW_RETURN_NOT_OK(map.Append());
      for (std::size_t i = 0; i < one.map_size(); ++i) {
        ARROW_RETURN_NOT_OK(append(in.children[0], one.map_key(i), *map.key_builder()));
        ARROW_RETURN_NOT_OK(append(in.children[1], one.map_value(i), *map.item_builder()));
      }
    } else if (in.kind == value_kind::array) {
      auto& list = static_cast<arrow::ListBuilder&>(to);
      ARROW_RETURN_NOT_OK(list.Append());
      for (const value& item : one.items()) ARROW_RETURN_NOT_OK(append(in.children[0], item, *list.value_builder()));
    } else {
      auto& structure = static_cast<arrow::StructBuilder&>(to);
      ARROW_RETURN_NOT_OK(structure.Append());
      for (std::size_t i = 0; i < in.children.size(); ++i) {
        ARROW_RETURN_NOT_OK(append(in.children[i], one.items()[i], *structure.field_builder(static_cast<int>(i))));
      }
    }
    return arrow::Status::OK();
  }

  arrow::Status append(const column& in, const value& given, arrow::ArrayBuilder& to) {
    const value one = or_default(in, given);
    size_bytes += (in.kind == value_kind::decimal ? 32 : 8) + one.bytes().size();
    switch (one.kind()) {
      case value_kind::null:
        size_bytes += 8 * (in.count() - 1);
        return to.AppendNull();
      case value_kind::boolean:
        return static_cast<arrow::BooleanBuilder&>(to).Append(one.boolean());
      case value_kind::int8:
        return number<arrow::Int8Builder>(to, one.integer());
      case value_kind::int16:
        return number<arrow::Int16Builder>(to, one.integer());
      case value_kind::int32:
        return number<arrow::Int32Builder>(to, one.integer());
      case value_kind::int64:
        if (in.arrow_type->id() == arrow::Type::TIMESTAMP) return number<arrow::TimestampBuilder>(to, one.integer());
        return number<arrow::Int64Builder>(to, one.integer());
      case value_kind::float32:
        return number<arrow::FloatBuilder>(to, one.number());
      case value_kind::float64:
        return number<arrow::DoubleBuilder>(to, one.number());
      case value_kind::date:
        return number<arrow::Date32Builder>(to, one.integer());
      case value_kind::time:
        return number<arrow::Time32Builder>(to, one.integer());
      case value_kind::timestamp:
        return number<arrow::TimestampBuilder>(to, one.integer());
      case value_kind::string:
      case value_kind::bytes:
        return static_cast<arrow::BinaryBuilder&>(to).Append(as_text(one.bytes()));
      case value_kind::decimal:
        if (in.arrow_type->id() == arrow::Type::STRING)
          return static_cast<arrow::BinaryBuilder&>(to).Append(
              connect::decimal_text(values::remove_decimal_padding(one)));
        if (in.precision > 38)
          return static_cast<arrow::Decimal256Builder&>(to).Append(*decimal_of<arrow::Decimal256>(one));
        return static_cast<arrow::Decimal128Builder&>(to).Append(*decimal_of<arrow::Decimal128>(one));
      default:
        return nested(in, one, to);
    }
  }
};

class parquet_encoder final : public s3::object_encoder {
 public:
  explicit parquet_encoder(std::shared_ptr<const column> row) : row_(std::move(row)), column_count_(row_->count()) {}

  arrow::Status start(arrow::Compression::type codec) {
    arrow::MemoryPool* const pool = arrow::system_memory_pool();
    const auto columns = arrow::schema(row_->arrow_type->fields());
    ARROW_ASSIGN_OR_RAISE(builder_, arrow::RecordBatchBuilder::Make(columns, pool, 32));
    const auto properties = parquet::WriterProperties::Builder().memory_pool(pool)->compression(codec)->build();
    ARROW_ASSIGN_OR_RAISE(writer_, parquet::arrow::FileWriter::Open(*columns, pool, stream_, properties));
    return arrow::Status::OK();
  }

  result<void> add(const value& one, std::string_view /*prepared*/, std::string& out) override {
    for (std::size_t i = 0; i < row_->children.size(); ++i) {
      MOLDAU_TRY(to_result(rows_.append(row_->children[i], one.items()[i], *builder_->GetField(static_cast<int>(i)))));
    }
    return rows_.size_bytes >= row_group_bytes ? flush(out) : result<void>();
  }
  result<void> flush(std::string& out) override {
    if (rows_.size_bytes > 0) MOLDAU_TRY(to_result(write_row_group()));
    stream_->move_to(out);
    return {};
  }
  result<void> finish(std::string& out) override {
    MOLDAU_TRY(flush(out));
    MOLDAU_TRY(to_result(writer_->Close()));
    stream_->move_to(out);
    return {};
  }
  /// Builders grow by doubling.
  [[nodiscard]] std::size_t held_bytes() const override {
    return rows_.size_bytes * 3 / 2 + column_count_ * column_overhead_bytes * (2 + row_group_count_);
  }

 private:
  arrow::Status write_row_group() {
    ARROW_ASSIGN_OR_RAISE(const auto batch, builder_->Flush());
    ARROW_RETURN_NOT_OK(writer_->NewRowGroup());
    for (const auto& values : batch->columns()) ARROW_RETURN_NOT_OK(writer_->WriteColumnChunk(*values));
    rows_ = {};
    ++row_group_count_;
    return arrow::Status::OK();
  }

  std::shared_ptr<const column> row_;
  std::size_t column_count_;
  std::size_t row_group_count_ = 0;
  row_appender rows_;
  std::shared_ptr<collecting_stream> stream_ = std::make_shared<collecting_stream>();
  std::unique_ptr<arrow::RecordBatchBuilder> builder_;
  std::unique_ptr<parquet::arrow::FileWriter> writer_;
};

class parquet_writing final : public s3::object_format {
 public:
  explicit parquet_writing(arrow::Compression::type codec) : codec_(codec) {}

  result<void> prepare(const schema& type, const value& one, std::string& /*prepared*/) override {
    MOLDAU_TRY(use_schema(type));
    return check_value(*row_, one);
  }
  result<std::unique_ptr<s3::object_encoder>> open(const schema& type) override {
    MOLDAU_TRY(use_schema(type));
    auto encoder = std::make_unique<parquet_encoder>(row_);
    MOLDAU_TRY(to_result(encoder->start(codec_)));
    return encoder;
  }

 private:
  result<void> use_schema(const schema& type) {
    if (row_ && row_->type.is(type)) return {};
    if (!type || type.type() != schema_type::structure) {
      return connect::bad_data(
          "Parquet needs a value with fields. To put a text or a number into a field, add the transform "
          "HoistField$Value");
    }
    MOLDAU_TRY_ASSIGN(column row, column_of("value", type, 0));
    row_ = std::make_shared<const column>(std::move(row));
    return {};
  }

  arrow::Compression::type codec_;
  std::shared_ptr<const column> row_;
};

}  // namespace

result<std::unique_ptr<s3::object_format>> make_format(std::string_view codec) {
  MOLDAU_TRY_ASSIGN(const auto compression, compression_named(codec));
  return std::make_unique<parquet_writing>(compression);
}

}  // namespace moldau::connectors::parquet_format
