#include "server/storage/offset_index.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <vector>

namespace moldau::storage::tests {
namespace {

/// An index file that counts how often it is read.
class index_file final : public rt::file {
 public:
  explicit index_file(std::vector<std::byte> content) : content_(std::move(content)) {}

  result<std::size_t> read_at(std::uint64_t position, mutable_bytes into) override {
    ++reads;
    const std::size_t size = std::min<std::size_t>(into.size(), content_.size() - position);
    std::memcpy(into.data(), content_.data() + position, size);
    return size;
  }
  result<std::size_t> read_resident(std::uint64_t position, mutable_bytes into) override {
    return read_at(position, into);
  }
  result<void> write_at(std::uint64_t, std::span<const bytes_view>) override { return fail(errc::io_error); }
  result<void> sync_data() override { return {}; }
  result<void> sync() override { return {}; }
  result<void> truncate(std::uint64_t) override { return fail(errc::io_error); }
  result<void> reserve(std::uint64_t, std::uint64_t) override { return {}; }
  result<std::uint64_t> size() override { return content_.size(); }
  bool is_resident(std::uint64_t, std::uint64_t) override { return true; }
  void make_resident(std::uint64_t, std::uint64_t) override {}

  std::size_t reads = 0;

 private:
  std::vector<std::byte> content_;
};

constexpr offset base{1000};

/// `step(i)` is how far an entry's offset lies above the one before.
template <typename Step>
offset_index make_index(std::size_t entries, Step step) {
  offset_index out(base);
  offset last = base;
  for (std::size_t i = 0; i < entries; ++i) {
    last = last + step(i);
    out.append(last, static_cast<std::uint32_t>(i * 4096));
  }
  return out;
}

offset_position floor_of(index_file& file, offset at) {
  return floor_in_file(file, access::resident, file.size().value(), base, at).value();
}

TEST(OffsetIndexFile, FindsWhatTheIndexInMemoryFinds) {
  std::mt19937_64 chance(7);
  for (const std::size_t entries : {0, 1, 2, 511, 512, 513, 5000}) {
    // Now and then a batch of very many records, which a guess from both ends misses.
    const offset_index known = make_index(entries, [&](std::size_t) { return chance() % 50 == 0 ? 100'000 : 1; });
    index_file file(known.encode());
    const std::int64_t span = known.back().offset - base + 3;
    for (int i = 0; i < 300; ++i) {
      const offset at = base + static_cast<std::int64_t>(chance() % static_cast<std::uint64_t>(span));
      ASSERT_EQ(floor_of(file, at), known.floor(at)) << entries << " entries, offset " << at.value();
    }
  }
}

TEST(OffsetIndexFile, TheTailThatWasNeverFilledIsNoEntry) {
  const offset_index known = make_index(3000, [](std::size_t) { return 10; });
  std::vector<std::byte> content = known.encode();
  content.resize(std::size_t{10} << 20U);
  index_file file(std::move(content));
  EXPECT_EQ(floor_of(file, base + 1'000'000), known.back());
  EXPECT_EQ(floor_of(file, base + 15'005), known.floor(base + 15'005));
}

TEST(OffsetIndexFile, HasNothingForOffsetsBelowItsSegment) {
  const offset_index known = make_index(3000, [](std::size_t) { return 10; });
  index_file file(known.encode());
  EXPECT_EQ(floor_of(file, offset(0)), known.floor(offset(0)));
}

TEST(OffsetIndexFile, TheLargestOffsetThatAnEntryCanNameIsFoundBeforeSuchATail) {
  offset_index known(base);
  known.append(base + 0xffffffffLL, 77);
  std::vector<std::byte> content = known.encode();
  content.resize(100);
  index_file file(std::move(content));
  EXPECT_EQ(floor_of(file, base + 0x100000000LL), known.back());
}

TEST(OffsetIndexFile, EvenOffsetsAreFoundInTwoReads) {
  const offset_index known = make_index(65'536, [](std::size_t) { return 16; });
  index_file file(known.encode());
  for (const std::int64_t at : {5'000, 300'000, 777'777, 1'040'000}) {
    file.reads = 0;
    EXPECT_EQ(floor_of(file, base + at), known.floor(base + at));
    EXPECT_LE(file.reads, 2U) << at;
  }
}

TEST(OffsetIndexFile, TheWorstSpreadTakesLittleMoreThanHalving) {
  // All offsets at one end.
  const offset_index known = make_index(65'536, [](std::size_t i) { return i == 65'000 ? 2'000'000'000 : 1; });
  index_file file(known.encode());
  EXPECT_EQ(floor_of(file, base + 64'000), known.floor(base + 64'000));
  EXPECT_LE(file.reads, 16U);
}

}  // namespace
}  // namespace moldau::storage::tests
