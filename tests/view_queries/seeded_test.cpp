#include <cstdlib>

#include "random_views.hpp"

namespace moldau::views::test {
namespace {

std::uint64_t read_setting(const char* name, std::uint64_t fallback) {
  const char* const text = std::getenv(name);
  return text == nullptr ? fallback : std::stoull(text);
}

std::string list_missing(const row_set& wanted, const row_set& found) {
  std::vector<std::string> missing;
  std::ranges::set_difference(wanted, found, std::back_inserter(missing));
  missing.resize(std::min<std::size_t>(missing.size(), 4));
  for (std::string& row : missing) std::erase(row, 'w');
  return fmt::format("{}", fmt::join(missing, " "));
}

/// The first difference between the seed's view and its ad-hoc query, if there is one.
std::optional<std::string> find_difference(std::uint64_t seed, std::unique_ptr<memory_state> stored,
                                           std::string (random_views::*make_query)() = &random_views::make_query) {
  random_views random(seed);
  std::string query = (random.*make_query)();
  // To shrink a failure by hand, run a shorter query on the seed's records.
  if (const char* const text = std::getenv("MOLDAU_VIEW_QUERY")) query = text;
  try {
    checked_view view(query, "UTC", {}, std::move(stored));
    if (std::getenv("MOLDAU_VIEW_QUERY") != nullptr) fmt::print("{}\n", view.planned.operators);
    // Midnight falls into many runs.
    std::int64_t clock_us = start_us + 10 * 60 * minute_us;
    for (int step = 0; step < 16; ++step) {
      clock_us += static_cast<std::int64_t>(random.below(4)) * 10 * minute_us;
      if (random.below(20) == 0) view.reopen();
      if (step == 9 && seed % 8 == 0) view.close_engine();
      view.step(random.make_records(clock_us), clock_us).value();
      if (const row_set expected = view.expected_rows(); view.rows() != expected) {
        return fmt::format("{}\nafter step {}, it lacks {}\nand has too many: {}", query, step,
                           list_missing(expected, view.rows()), list_missing(view.rows(), expected));
      }
    }
  } catch (const std::exception& why) {
    return fmt::format("{}\n{}", query, why.what());
  }
  return std::nullopt;
}

TEST(SeededViews, EqualTheirQueryAfterEveryStep) {
  const std::uint64_t first = read_setting("MOLDAU_VIEW_FIRST_SEED", 0);
  for (std::uint64_t seed = first; seed < first + read_setting("MOLDAU_VIEW_QUERIES", 60); ++seed) {
    if (const auto difference = find_difference(seed, std::make_unique<memory_state>()))
      ADD_FAILURE() << "MOLDAU_VIEW_FIRST_SEED=" << seed << " MOLDAU_VIEW_QUERIES=1: " << *difference;
  }
}

TEST(SeededViews, EqualTheirQueryAfterTheirStateGetsWiderTypes) {
  const std::uint64_t first = read_setting("MOLDAU_VIEW_FIRST_SEED", 0);
  std::uint64_t widened = 0;
  for (std::uint64_t seed = first; seed < first + read_setting("MOLDAU_VIEW_QUERIES", 60) / 4 + 6; ++seed) {
    random_views random(seed);
    const std::string query = random.make_query();
    SCOPED_TRACE(fmt::format("seed {}: {}", seed, query));
    checked_view view(query);
    std::int64_t clock_us = start_us + 10 * 60 * minute_us;
    for (int step = 0; step < 10; ++step) {
      if (step == 6 && !view.widen()) break;
      clock_us += static_cast<std::int64_t>(random.below(4)) * 10 * minute_us;
      view.step(random.make_records(clock_us), clock_us).value();
      if (step < 9) continue;
      EXPECT_EQ(view.rows(), view.expected_rows());
      ++widened;
    }
  }
  EXPECT_GT(widened, 2U);
}

TEST(SeededViews, EqualTheirRankingAfterEveryStep) {
  for (std::uint64_t seed = 0; seed < read_setting("MOLDAU_VIEW_QUERIES", 200) / 8; ++seed)
    EXPECT_EQ(find_difference(seed, std::make_unique<memory_state>(), &random_views::make_ranking_query), std::nullopt)
        << seed;
}

TEST(SeededViews, ReadTextAsTimesBesideACorrelatedInequalityInAJoin) {
  for (const std::uint64_t seed : {287U, 481U, 533U})
    EXPECT_EQ(find_difference(seed, std::make_unique<memory_state>()), std::nullopt);
}

TEST(SeededViews, NoticeAPlantedBug) {
  struct never_erases final : memory_state {
    void erase(std::string_view) override {}
  };
  std::uint64_t seed = 0;
  while (seed < 20 && !find_difference(seed, std::make_unique<never_erases>())) ++seed;
  ASSERT_LT(seed, 20U);
  EXPECT_EQ(find_difference(seed, std::make_unique<memory_state>()), std::nullopt);
}

}  // namespace
}  // namespace moldau::views::test
