#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "common/text/csv_reader.hpp"
#include "core/values/java_text.hpp"

namespace moldau::connectors {
namespace {

using namespace std::string_literals;
using remainder = line_splitter::remainder;
using testing::HasSubstr;

/// The rows as "{a=1,b=2}", with problems in brackets, or the message that refuses the file.
std::string read_csv(std::string_view bytes, const connect::properties& given = {}, const char* encoding = "UTF-8") {
  const csv_options options = csv_options::read(connect::settings(csv_options::definition(), given));
  line_splitter lines = line_splitter::open(encoding, 1024).value();
  const auto layout = find_csv_layout(options, lines, bytes, remainder::finish);
  if (!layout) return layout.error().message;
  if (!*layout) return "";
  const csv_reader reader(options, **layout);
  std::string out;
  for (std::size_t at = reader.layout().data_offset;
       const auto row = reader.next(lines, bytes, at, remainder::finish);) {
    at += row->size_bytes;
    if (!row->problem.empty()) out += "[" + row->problem + "]";
    if (row->value.is_null()) continue;
    std::string text;
    values::append_java_text(text, row->value);
    out += text.substr(std::string_view("Struct").size());
  }
  return out;
}

TEST(Csv, FilesAsSpreadsheetsSaveThemGiveTheSameRows) {
  for (const std::string& file : {
           "id,name\n1,Ada\n2,Bob\n"s,
           "id,name\r\n1,Ada\r\n2,Bob"s,
           "id,name\r1,Ada\r2,Bob\r"s,
           "id,name\r\r\n1,Ada\r\r\n2,Bob\r\r\n"s,
           "\xef\xbb\xbfid;name\r\n1;Ada\r\n2;Bob\r\n"s,
           "sep=:\nid:name\n1:Ada\n2:Bob\n"s,
           "id\tname\n1\tAda\n2\tBob\n\x1a"s,
           "id|name\n1|Ada\n2|Bob\n"s,
           "\"id\";\"name\"\n\"1\";\"Ada\"\n\"\";\"\"\n\"2\"; \"Bob\" \n"s,
           "\n\n id , name\n1,Ada\n\n,\n2,Bob\n\n\n"s,
           "id,name,,\n1,Ada,,\n2,Bob,,\n,,,\n"s,
           "id,name\n1,Ada,\n2,Bob,\n"s,
           "Customers\nExported 2024-01-31\n\nid,name\n1,Ada\n2,Bob\n"s,
           "Customers, all\n\nid;name\n1;Ada\n2;Bob\n"s,
           "Customers;\n;\nid;name\n1;Ada\n2;Bob\n"s,
           "Customers\nid,name\n1,Ada\n2,Bob\n"s,
           "id, name\n1, Ada\n2, \"Bob\"\n"s,
           "Customers,,\nid,name,\n1,Ada,\n2,Bob,\n"s,
           "\xff\xfei\0d\0\t\0n\0a\0m\0e\0\r\0\n\0"
           "1\0\t\0A\0d\0a\0\r\0\n\0"
           "2\0\t\0B\0o\0b\0"s,
       }) {
    EXPECT_EQ(read_csv(file), "{id=1,name=Ada}{id=2,name=Bob}") << file;
  }
}

TEST(Csv, AmountsAndHeadersAsPeopleWriteThemGiveTheSameRows) {
  for (const char* const file : {
           "id,name,amount,day\n1,Anna,12.50,x\n3,Cyril,\"1,300.00\",y\n",
           "id;name;amount;day\n1;Anna;12,50;x\n3;Cyril;1.300,00;y\n",
           "id,name,amount,day\n1,Anna,\"12,50\",x\n3,Cyril,\"1.300,00\",y\n",
           "id;name;amount;day\n1;Anna;12,50;x\n3;Cyril;1\u00a0300,00;y\n",
           "id,name,amount,day\n1, Anna, 12.50, x\n3, Cyril, 1300.00, y\n",
           "Customer,,Order,\nid,name,amount,day\n1,Anna,12.50,x\n3,Cyril,1300.00,y\n",
       }) {
    EXPECT_EQ(read_csv(file), "{id=1,name=Anna,amount=12.50,day=x}{id=3,name=Cyril,amount=1300.00,day=y}") << file;
  }
}

TEST(Csv, NumbersWithTwoReadingsStayAsTheyAre) {
  EXPECT_EQ(read_csv("a;b;c\n1,300;1.300;1,5\n950;7;2.5\n"), "{a=1,300,b=1.300,c=1,5}{a=950,b=7,c=2.5}");
  EXPECT_EQ(read_csv("tags,host\n\"1,2\",10.200.100.100\n\"3,4\",10.100.100.100\n"),
            "{tags=1,2,host=10.200.100.100}{tags=3,4,host=10.100.100.100}");
  EXPECT_EQ(read_csv("a;b\n1,300;1.300\n0.5;0,5\n"), "{a=1300,b=1300}{a=0.5,b=0.5}");
  EXPECT_EQ(read_csv("a;b\nx;1,50\n", {{"csv.numbers", "keep"}}), "{a=x,b=1,50}");
}

TEST(Csv, ARowOfTotalsIsNoSilentRecord) {
  EXPECT_EQ(read_csv("id,n\n1,2\nTotal,2\n"), "{id=1,n=2}[the row (Total,2) holds totals (see csv.totals)]");
  const std::string doubtful = "name,n\nShell,2\nTotal,2\n";
  EXPECT_THAT(read_csv(doubtful), HasSubstr("(Total,2) may hold totals"));
  EXPECT_EQ(read_csv(doubtful, {{"csv.totals", "skip"}}), "{name=Shell,n=2}");
  EXPECT_EQ(read_csv(doubtful, {{"csv.totals", "keep"}}), "{name=Shell,n=2}{name=Total,n=2}");
  EXPECT_EQ(read_csv(doubtful + "BP,1\n"), "{name=Shell,n=2}{name=Total,n=2}{name=BP,n=1}");
  EXPECT_EQ(read_csv("metric,n\nsum,1\nsum,2\n"), "{metric=sum,n=1}{metric=sum,n=2}");
}

TEST(Csv, ARowThatAddsUpItsColumnIsNoSilentRecord) {
  const std::string rows = "name,amount\nAnna,12.50\nBob,1307.25\n";
  for (const std::string& file :
       {rows + ",1319.75\n", rows + "Grand Total,\"1,319.75\"\n", rows + "Total,1319.75\n,\nPrinted today,\n",
        "name;amount\nTotal;-1.319,75\nAnna;12,50\nBob;-1.332,25\n"s, "page,n\nTotal,30\na,10\nb,20\n"s,
        "shop,n\nA,120\nB,340\nC,55\nTotal,515\n"s, "item,n,price\ntea,1,2.5\ncake,2,3.5\nGrand Total,3,6\n"s}) {
    EXPECT_THAT(read_csv(file), HasSubstr(") holds totals")) << file;
  }
  EXPECT_THAT(read_csv("page,n\na,100\nb,20\n,120\n"), HasSubstr("(,120) may hold totals"));
  EXPECT_THAT(read_csv(rows + ",1319.76\n"), HasSubstr("(,1319.76) may hold totals"));

  const std::string grouped = "region,name,n\nEast,a,1\nEast Total,,1\nWest,b,2\nWest Total,,2\nGrand Total,,3\n";
  EXPECT_THAT(read_csv(grouped), HasSubstr("(East Total,,1) may hold totals"));
  EXPECT_EQ(read_csv(grouped, {{"csv.totals", "skip"}}), "{region=East,name=a,n=1}{region=West,name=b,n=2}");

  std::string many = "name,n\n";
  for (int i = 0; i < 500; ++i) many += "a,10\n";
  EXPECT_THAT(read_csv(many + ",5000\n"), HasSubstr("(,5000) holds totals"));
  EXPECT_THAT(read_csv(many + "Total,5000\nPrinted today,\n"), HasSubstr("(Total,5000) holds totals"));
  std::string unsummed = many;
  for (int i = 0; i < 10'000; ++i) unsummed += "a,10\n";
  EXPECT_THAT(read_csv(unsummed + ",105000\n"), HasSubstr("(,105000) may hold totals"));

  // Groups without a name, products, a company, and a metric.
  for (const std::string& file :
       {rows + ",99.00\n", rows + "Mint Total,3.00\n", many + ",70\n", many + ",9000\n", unsummed + ",700\n",
        "page,n\na,1\nb,1\n,2\n"s, "status,n\nopen,12\nheld,38\n,50\n"s, rows + "Total Energies,1319.75\n",
        many + ",2000\na,1\n", "memory,mb\nused,300\nfree,700\ntotal,1000\n"s}) {
    EXPECT_THAT(read_csv(file), testing::Not(HasSubstr("totals"))) << file;
  }
}

TEST(Csv, OtherColumnsTellHowToReadANumber) {
  EXPECT_EQ(read_csv("a;b;phone\n12,50;900;603 123 456\n7,25;1.200;\n"),
            "{a=12.50,b=900,phone=603 123 456}{a=7.25,b=1200,phone=}");
  EXPECT_EQ(read_csv("a,b,c\n12.50,\"1,200\",1.200\n"), "{a=12.50,b=1200,c=1.200}");
  std::string whole = "a;b\n";
  for (int i = 0; i < 300; ++i) whole += "x;1\n";
  EXPECT_THAT(read_csv(whole + "y;12,50\n"), testing::EndsWith("{a=y,b=12.50}"));
}

TEST(Csv, LinesAroundTheHeaderAreNoRecords) {
  for (const char* const file : {
           "time,name,mass\ns,,kg\n1,Ada,2.5\n",
           "time,name,mass\n[s],[-],[kg]\n1,Ada,2.5\n",
           "time,name,mass\n----,----,----\n1,Ada,2.5\n",
           "# exported\n# by tool, v2, x\ntime,name,mass\n1,Ada,2.5\n",
           "Account:;Main\nPeriod:;May\n\ntime;name;mass\n1;Ada;2,5\n",
           "IBAN;DE12 3456\n\nFrom;01.01.2026\nAll amounts in EUR\n\ntime;name;mass\n1;Ada;2,5\n",
           "time  ,name  ,mass\n1     ,Ada   , 2.5\n",
       }) {
    EXPECT_EQ(read_csv(file), "{time=1,name=Ada,mass=2.5}") << file;
  }
  EXPECT_EQ(read_csv("time,mass\nUTC,kg\n2026-01-31T12:00Z,1e-5\n"), "{time=2026-01-31T12:00Z,mass=1e-5}");
}

TEST(Csv, AFirstRowWithoutNumbersIsUsuallyData) {
  EXPECT_EQ(read_csv("name,n\nAda,many\nBob,2\n"), "{name=Ada,n=many}{name=Bob,n=2}");
  EXPECT_EQ(read_csv("a,b\nERR,ERR\n1,2\n"), "{a=ERR,b=ERR}{a=1,b=2}");
  EXPECT_EQ(read_csv("a,b\nNA,NA\n1,2\n"), "{a=NA,b=NA}{a=1,b=2}");
  EXPECT_EQ(read_csv("a,b\nx,y\n1,2\nz,z\n"), "{a=x,b=y}{a=1,b=2}{a=z,b=z}");
  EXPECT_EQ(read_csv("a,b\ns,kg\n1,2\n", {{"csv.header", "true"}}), "{a=s,b=kg}{a=1,b=2}");
  EXPECT_EQ(read_csv("# a,b\n1,2\n3,4\n"), "{# a=1,b=2}{# a=3,b=4}");
}

TEST(Csv, AHeaderMayNameYearsOrDays) {
  EXPECT_EQ(read_csv("name,2024,2025\nAda,1,2\n"), "{name=Ada,2024=1,2025=2}");
  EXPECT_EQ(read_csv("Sales\n\nname;2026-01;31.01.2026\nAda;1;2\n"), "{name=Ada,2026-01=1,31.01.2026=2}");
  EXPECT_THAT(read_csv("name,2024\nAda,1\n"), HasSubstr("could be a header or data"));
  EXPECT_THAT(read_csv("Ada,2001,2005\nBob,1999,\n"), HasSubstr("looks like data"));
}

TEST(Csv, CellsArriveUnchanged) {
  EXPECT_EQ(read_csv("a;b\n\"x;\"\"y\"\"\r\n\nz\";1,50\n 007 ;5\" disk\n;C:\\new\n"),
            "{a=x;\"y\"\r\n\nz,b=1,50}{a= 007 ,b=5\" disk}{a=,b=C:\\new}");
  EXPECT_EQ(read_csv("name\nAda\n\"\"\n\"Doe, Jane\"\n"), "{name=Ada}{name=}{name=Doe, Jane}");
  EXPECT_EQ(read_csv("a;b\n\x80;\xe4\n", {}, "windows-1252"), "{a=€,b=ä}");
  EXPECT_EQ(read_csv(",a,b\n0,x,y\n"), "{column_1=0,a=x,b=y}");
  EXPECT_EQ(read_csv("a,b\n1, indented\n2,plain\n"), "{a=1,b= indented}{a=2,b=plain}");
  EXPECT_EQ(read_csv("id,name\n"), "");
}

TEST(Csv, AnAmbiguousFileIsRefusedWithTheSettingThatDecides) {
  const std::string amounts = "amount\n1,5\n2,5\n";
  EXPECT_THAT(read_csv(amounts), HasSubstr("If it has one column, set csv.delimiter"));
  EXPECT_EQ(read_csv(amounts, {{"csv.delimiter", ";"}}), "{amount=1.5}{amount=2.5}");

  const std::string titled = "Customers\nid,name\nA,Ada\n";
  EXPECT_THAT(read_csv(titled), HasSubstr("set csv.skip.lines=1"));
  EXPECT_EQ(read_csv(titled, {{"csv.skip.lines", "1"}}), "{id=A,name=Ada}");

  const std::string described = "Account,Main\n\nid,name\n1,Ada\n";
  EXPECT_THAT(read_csv(described), HasSubstr("Set csv.skip.lines to 0 or 2"));
  EXPECT_EQ(read_csv(described, {{"csv.skip.lines", "2"}}), "{id=1,name=Ada}");

  EXPECT_THAT(read_csv("name,,\nAda,,\nBob,Smith,London\nCy,Doe,Paris\n"), HasSubstr("set csv.skip.lines=2"));
  EXPECT_THAT(read_csv("Account;Main\nPeriod;May\n\nday;text;amount\n1;tea;2\n"), HasSubstr("set csv.skip.lines=3"));

  const std::string prices = "item;price, EUR\ntea;1,50\n";
  EXPECT_THAT(read_csv(prices), HasSubstr("both ',' and ';' could be the delimiter"));
  EXPECT_EQ(read_csv(prices + "milk;2\n"), "{item=tea,price, EUR=1.50}{item=milk,price, EUR=2}");

  const std::string bare = "1,Ada\n2,Bob\n";
  EXPECT_THAT(read_csv(bare), HasSubstr("line 1 (1,Ada) looks like data"));
  EXPECT_EQ(read_csv(bare, {{"csv.header", "true"}}), "{1=2,Ada=Bob}");
  EXPECT_EQ(read_csv(bare, {{"csv.header", "false"}, {"csv.columns", "id,name"}}), "{id=1,name=Ada}{id=2,name=Bob}");
  EXPECT_THAT(read_csv(bare, {{"csv.header", "false"}, {"csv.columns", "id"}, {"csv.delimiter", ","}}),
              HasSubstr("csv.columns has 1 names"));

  EXPECT_THAT(read_csv("a,a\nx,y\n"), HasSubstr("names two columns \"a\""));
  EXPECT_EQ(read_csv("a,a\nx,y\n", {{"csv.columns", "a,b"}}), "{a=x,b=y}");
}

TEST(Csv, OtherFormatsAreNamed) {
  EXPECT_THAT(read_csv("PK\x03\x04\x14\0\n"s), HasSubstr("Save the sheet as CSV"));
  EXPECT_THAT(read_csv("a\0,\0b\0\n\0"s), HasSubstr("encoding=UTF-16LE"));
  EXPECT_THAT(read_csv("Stra\xdf"
                       "e,Ort\nx,y\n"),
              HasSubstr("windows-1252"));
}

TEST(Csv, ABadRowIsReportedAndTheNextOneIsRead) {
  const auto after = [](const std::string& row) { return read_csv("a,b\n1,2\n" + row + "\n3,4\n"); };
  EXPECT_THAT(after("x"), testing::MatchesRegex(R"(\{a=1,b=2\}\[the row \(x\) has 1 cell, .*\]\{a=3,b=4\})"));
  EXPECT_THAT(after("x,y,z"), HasSubstr("has 3 cells, but the file has 2 columns"));
  EXPECT_THAT(after("x,\"y"), HasSubstr("has a quote that isn't closed]{a=3,b=4}"));
  EXPECT_THAT(after("x,\"y\"z"), HasSubstr("has text after a closing quote"));
  EXPECT_THAT(after("a,b"), HasSubstr("repeats the header]{a=3,b=4}"));
  EXPECT_THAT(after("x,\"" + std::string(2000, '\n') + "\""), HasSubstr("is longer than 1024 bytes"));
}

TEST(Csv, SettingsChangeQuotesNullsAndSpaces) {
  EXPECT_EQ(read_csv("a,b\n\"x\\\"y\",p\\,q\\\nr\\n\n", {{"csv.escape", "\\"}}), "{a=x\"y,b=p,q\nr\\n}");
  EXPECT_EQ(read_csv("a\tb\n\"x\ty\n", {{"csv.quote", "none"}}), "{a=\"x,b=y}");
  EXPECT_EQ(read_csv("a,b,c\n,\"\",x\n", {{"csv.null", "empty"}}), "{b=,c=x}");
  EXPECT_EQ(read_csv("a, b\n x , \" y \"\n", {{"csv.trim", "true"}}), "{a=x,b= y }");
}

TEST(Csv, RandomCellsSurviveAnyArrivalOfTheBytes) {
  const std::vector<std::string> pieces = {"x", "ä", " ", ",", ";", "\t", "\"", "\n", "\r\n", "\r", "\\"};
  for (unsigned seed = 1; seed <= 300; ++seed) {
    std::mt19937 random(seed);
    const char delimiter = ",;\t"[seed % 3];
    const std::string ending = seed % 2 == 0 ? "\n" : "\r\n";
    std::string file = "id"s + delimiter + "text" + ending;
    std::vector<std::string> written(10);
    for (std::string& cell : written) {
      for (auto count = random() % 6; count > 0; --count) cell += pieces[random() % pieces.size()];
      file += "1"s + delimiter + "\"";
      for (const char letter : cell) file.append(letter == '"' ? 2 : 1, letter);
      file += "\"" + ending;
    }

    line_splitter lines = line_splitter::open("UTF-8").value();
    std::vector<std::string> read;
    std::size_t at = 0;
    for (std::size_t size = 0; size < file.size();) {
      size += 1 + random() % 8;
      const std::string_view arrived = std::string_view(file).substr(0, size);
      // As after a restart, the layout is found anew each time.
      const auto layout = find_csv_layout({}, lines, arrived, remainder::wait);
      ASSERT_TRUE(layout) << "seed " << seed << ": " << layout.error().message;
      if (!*layout) continue;
      const csv_reader reader({}, **layout);
      at = std::max(at, reader.layout().data_offset);
      while (const auto row = reader.next(lines, arrived, at, remainder::wait)) {
        ASSERT_EQ(row->problem, "") << "seed " << seed;
        at += row->size_bytes;
        read.emplace_back(row->value["text"].text());
      }
    }
    ASSERT_EQ(read, written) << "seed " << seed;
  }
}

}  // namespace
}  // namespace moldau::connectors
