// Encodings that Debian's Redis does not write, and damaged input. tests/e2e/backups/import_test.py
// and export_test.py check the others against a real server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <liblzf/lzf.h>

#include <string>

#include "rdb/file_reader.h"
#include "rdb/omissions.h"
#include "rdb/payload.h"
#include "rdb/stream_reader.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::rdb {
namespace {

using ::testing::HasSubstr;
using std::string_literals::operator""s;

Bytes string_of(ByteView text) {
  Bytes out;
  put_string(out, text);
  return out;
}

Bytes packed(ByteView header, std::uint16_t count, ByteView cells) {
  Bytes out;
  put_fixed(out, static_cast<std::uint32_t>(4 + header.size() + 2 + cells.size() + 1));
  out += header;
  put_fixed(out, count);
  return string_of(out.append(cells) + '\xff');
}
Bytes listpack(std::uint16_t count, ByteView cells) { return packed({}, count, cells); }
Bytes ziplist(std::uint16_t count, ByteView cells) { return packed("\0\0\0\0"s, count, cells); }

// The elements and what is unsupported, or the error.
std::string decoded(Encoding encoding, const Bytes& bytes, unsigned version = 14,
                    const ReadOptions& options = {}) {
  std::string text;
  const auto on_item = [&text](const Item& item) {
    text += fmt::format("{}{}{}{} ", item.name, item.value.empty() ? "" : "=", item.value,
                        item.score == 0 ? "" : fmt::format("@{}", item.score));
    text += item.deadline_ms == 0 ? "" : fmt::format("until {}", item.deadline_ms);
  };
  const auto info = read_value({encoding, version, bytes}, options, {.on_item = on_item});
  return info ? text + info->unsupported : "error: " + to_string(info.error());
}

Bytes sample_stream() {
  Bytes out;
  StreamWriter writer(out, Encoding::kStreamWithActiveTimes);
  writer.add({5, 9}, std::vector<ByteView>{"a", "1"});
  writer.add({6, 0}, std::vector<ByteView>{"a", "2", "b", ""});
  writer.finish({{7, 0}, {7, 0}, 3, {{"g", {6, 0}, 2, {{"c", 10, 8, {{{5, 9}, 8, 2}}}}}}});
  return out;
}

Bytes file_of(const Bytes& records, ByteView signature = kFileSignature) {
  auto file = Bytes(signature) + records + '\xff';
  Checksum checksum;
  checksum.add(file);
  put_fixed(file, checksum.value());
  return file;
}

std::string keys_of(const Bytes& file) {
  std::string text;
  const auto on_key = [&text](const Key& key) {
    text += fmt::format("{}/{}/{} ", key.database, key.name, key.deadline_ms.value_or(0));
    return Result<void>();
  };
  const auto checked = check_file(file, {}, {.on_key = on_key});
  return checked ? text : "error: " + checked.error().detail;
}

TEST(Rdb, TheChecksumIsTheJonesCrc) {
  Checksum checksum;
  checksum.add("1234");
  checksum.add("56789");
  EXPECT_EQ(checksum.value(), 0xe9c6d914c4b8d9caU);
}

TEST(Rdb, TheChecksumDoesNotDependOnHowTheBytesAreDivided) {
  Bytes bytes;
  Checksum by_byte;
  for (int i = 0; i < 100; ++i) {
    bytes += static_cast<char>(37 * i + 1);
    by_byte.add(ByteView(&bytes.back(), 1));
    Checksum whole;
    whole.add(bytes);
    EXPECT_EQ(whole.value(), by_byte.value()) << i;
  }
}

TEST(Rdb, ZiplistsHaveStringsAndIntegersOfEveryWidth) {
  const auto cells = "\0\1a"s + "\3\xf3" + "\2\xfe\xff" + "\3\xc0\0\x80"s + "\4\xf0\0\0\x80"s +
                     "\5\xd0\0\0\0\1"s + "\xfe\6\0\0\0\xe0\0\0\0\0\0\0\0\x80"s + "\0\x40\1b"s +
                     "\0\x80\0\0\0\1c"s;
  EXPECT_EQ(decoded(Encoding::kListOfZiplists, "\1" + ziplist(9, cells)),
            "a 2 -1 -32768 -8388608 16777216 -9223372036854775808 b c ");
  EXPECT_EQ(decoded(Encoding::kZsetZiplist, ziplist(2, "\0\1m\3\4-inf"s)), "m@-inf ");
  EXPECT_EQ(decoded(Encoding::kHashZiplist, ziplist(2, "\0\1f\3\xf2"s)), "f=1 ");
}

TEST(Rdb, APackedSequenceMustMatchItsHeader) {
  EXPECT_EQ(decoded(Encoding::kSetListpack, listpack(2, "\x81x\2\7\1")), "x 7 ");
  EXPECT_EQ(decoded(Encoding::kSetListpack, listpack(UINT16_MAX, "\x81x\2")), "x ");
  for (const auto& bad : {listpack(3, "\x81x\2\7\1"), listpack(1, "\x81x\2\7\1"),
                          listpack(1, "\x81x\3"), listpack(1, "\x85x\2"), listpack(1, "")}) {
    EXPECT_THAT(decoded(Encoding::kSetListpack, bad), HasSubstr("a listpack is malformed"));
  }
  EXPECT_THAT(decoded(Encoding::kHashListpack, listpack(1, "\7\1")), HasSubstr("malformed"));
  EXPECT_THAT(decoded(Encoding::kZsetListpack, listpack(2, "\7\1\x83nan\4")), HasSubstr("score"));
}

TEST(Rdb, FieldTtlsAreReportedInEachDialect) {
  const auto time = "\1\0\0\0\0\0\0\0"s;
  const auto field = string_of("f") + string_of("v");
  EXPECT_EQ(decoded(Encoding::kHashWithTtls, time + "\1\1" + field), "f=v until 1");
  EXPECT_EQ(decoded(Encoding::kHashWithTtls, time + "\1\0"s + field), "f=v ");
  EXPECT_EQ(decoded(Encoding::kHashListpackWithTtls, time + listpack(3, "\1\1\2\1\3\1")),
            "1=2 until 3");
  const auto valkey = "\1" + field + time;
  EXPECT_EQ(decoded(Encoding::kValkeyHashWithTtls, valkey, kValkeyVersion), "f=v until 1");
  EXPECT_THAT(decoded(Encoding::kValkeyHashWithTtls, valkey), HasSubstr("type 22 is unknown"));
}

TEST(Rdb, ForeignTypesAreSkippedAndNamed) {
  EXPECT_EQ(decoded(Encoding::kModule, "\x81\0\x10\x83\x10\x51\x87\x20\1\2\7\5\1x\0"s),
            "the module type ABCDEFGHI");
  EXPECT_EQ(decoded(Encoding::kArray, "\2\1\5\0\3\1x\7\1"s + "12345678"), "the array type");
}

TEST(Rdb, CompressedStringsAreLimitedBeforeTheyAreExpanded) {
  const auto ten = "\xc3\5\x0a\0x\xe0\0\0"s;
  EXPECT_EQ(decoded(Encoding::kString, ten), "xxxxxxxxxx ");
  EXPECT_THAT(decoded(Encoding::kString, ten, 14, {.max_value_bytes = 9}), HasSubstr("exceeds"));
  EXPECT_THAT(decoded(Encoding::kList, "\2" + ten + ten, 14, {.max_value_bytes = 19}),
              HasSubstr("exceeds"));
  EXPECT_THAT(decoded(Encoding::kString, "\xc3\1\x80\x7f\0\0\0x"s), HasSubstr("impossible size"));
}

TEST(Rdb, CompressedStringsAreExpandedAndRefusedAsByLiblzf) {
  Bytes text(700, '\0');
  for (int i = 0; i < 60; ++i) {
    text += fmt::format("abcabcabc{}", i * i);
  }
  const auto size = static_cast<unsigned>(text.size());
  Bytes valid(size, '\0');
  valid.resize(lzf_compress(text.data(), size, valid.data(), size));
  ASSERT_FALSE(valid.empty());
  const auto compare = [size](const Bytes& compressed) {
    Bytes expected(size, '\0');
    const auto expanded = lzf_decompress(
        compressed.data(), static_cast<unsigned>(compressed.size()), expected.data(), size);
    Bytes value("\xc3");
    put_length(value, compressed.size());
    put_length(value, size);
    const auto result = decoded(Encoding::kString, value + compressed);
    EXPECT_TRUE(expanded == size ? result == expected + " "
                                 : result.find("a compressed string") != Bytes::npos)
        << result;
  };
  for (std::size_t at = 0; at < valid.size(); ++at) {
    compare(valid.substr(0, at + 1));
    for (const int bits : {0x01, 0x10, 0xe0}) {
      auto damaged = valid;
      damaged[at] = static_cast<char>(damaged[at] ^ bits);
      compare(damaged);
    }
  }
}

TEST(Rdb, AStreamIsReadAsItWasWritten) {
  std::string entries;
  const auto on_entry = [&entries](EntryId id, std::span<const ByteView> fields) {
    entries += fmt::format("{}-{} {};", id.ms, id.seq, fmt::join(fields, ","));
  };
  const auto info = read_value({Encoding::kStreamWithActiveTimes, 11, sample_stream()}, {},
                               {.on_entry = on_entry});
  ASSERT_TRUE(info);
  EXPECT_EQ(entries, "5-9 a,1;6-0 a,2,b,;");
  EXPECT_EQ(info->stream.entries_added, 3U);
  const auto& consumer = info->stream.groups.at(0).consumers.at(0);
  EXPECT_EQ(consumer.active_ms, 8);
  EXPECT_EQ(consumer.pending.at(0).deliveries, 2U);
}

TEST(Rdb, BothFormsOfABackLengthAreReadAndTheLongerIsWritten) {
  const Bytes text(16378, 'w');
  const auto cell = "\xf0\xfa\x3f\0\0"s + text;
  for (const auto& back_length : {"\x7f\xff"s, "\0\xff\xff"s}) {
    EXPECT_EQ(decoded(Encoding::kSetListpack, listpack(1, cell + back_length)), text + ' ');
  }
  Bytes out;
  StreamWriter writer(out, Encoding::kStreamWithCounters);
  writer.add({1, 1}, std::vector<ByteView>{"f", text});
  writer.finish({});
  EXPECT_THAT(out, HasSubstr(cell + "\0\xff\xff"s));
  for (const std::size_t size : {16'378, 2'097'146, 268'435'450}) {
    EXPECT_FALSE(has_portable_cell(size));
    EXPECT_TRUE(has_portable_cell(size - 1) && has_portable_cell(size + 1));
  }
}

TEST(Rdb, ReleasedPendingEntriesGetTheUnnamedConsumer) {
  auto stream = sample_stream();
  const auto id = stream.substr(stream.size() - sizeof(EntryId));
  stream.replace(stream.size() - id.size() - 1, Bytes::npos, 1, '\0');
  EXPECT_THAT(decoded(Encoding::kStreamWithActiveTimes, stream), HasSubstr("stream is malformed"));
  const auto info =
      read_value({Encoding::kStreamWithReleased, 14, stream + "\1" + id + Bytes(5, 0)}, {});
  ASSERT_TRUE(info);
  EXPECT_EQ(info->stream.groups.at(0).consumers.at(1).name, "");
  EXPECT_EQ(info->stream.groups.at(0).consumers.at(1).pending.size(), 1U);
}

TEST(Rdb, OnlyFileReadersAcceptTheMessagesOfProducers) {
  const auto stream = sample_stream() + "\x21\7\1\1p\1\1m\5\11\1\0"s;
  const auto producers = read_producers({Encoding::kStreamWithProducers, 13, stream}, {});
  ASSERT_TRUE(producers);
  EXPECT_EQ(producers->max_seconds, 33U);
  EXPECT_EQ(producers->max_messages, 7U);
  const auto& message = producers->messages.at({5, 9}).at(0);
  EXPECT_EQ(message.producer + message.id, "pm");
  EXPECT_THAT(decoded(Encoding::kStreamWithProducers, stream), HasSubstr("idempotent"));
  std::string unsupported = "no key";
  const auto on_key = [&unsupported](const Key& key) {
    unsupported = key.info.unsupported;
    return Result<void>();
  };
  EXPECT_TRUE(read_file(file_of("\x1a\1s" + stream), {}, {.on_key = on_key}));
  EXPECT_EQ(unsupported, "");
}

TEST(Rdb, DeadlinesAndDatabasesApplyToTheKeysThatFollow) {
  const auto key = [](ByteView name) { return '\0' + string_of(name) + "\xc0\1"; };
  const auto records =
      "\xfd\2\0\0\0\xf8\5\xf9\5"s + key("a") + "\xfe\3\xfb\1\1\xf4\1\1\1" + key("b");
  EXPECT_EQ(keys_of(file_of(records)), "0/a/2000 3/b/0 ");
  EXPECT_EQ(keys_of(file_of(records, "VALKEY080") + Bytes(kDelimiterBytes, 'f')),
            "0/a/2000 3/b/0 ");
  EXPECT_THAT(keys_of(file_of(records) + "*1\r\n"), HasSubstr("4 bytes follow"));
}

TEST(Rdb, HashesTakeTheirFieldNamesFromTemplates) {
  const auto names = "\2" + string_of("id") + string_of("name");
  const auto packed_values = listpack(3,
                                      "\7\1\5\1\x83"
                                      "ann\4");
  const auto values = string_of("5") + string_of("ann");
  const auto packed_names = listpack(2, "\x82id\3\x84name\5");
  for (const auto& own : {"\1" + names, '\0' + packed_names}) {
    EXPECT_EQ(decoded(Encoding::kHashWithNames, own + values, 15), "id=5 name=ann ");
    EXPECT_EQ(decoded(Encoding::kHashListpackWithNames, own + packed_values, 15), "id=5 name=ann ");
    EXPECT_THAT(decoded(Encoding::kHashWithNames, own + values, 14), HasSubstr("31 is unknown"));
  }
  EXPECT_THAT(decoded(Encoding::kHashListpackWithNames, "\1\1\1f" + packed_values, 15),
              HasSubstr("does not match its template"));

  const auto definition = "\xf2\7" + names;
  const auto keys = "\x1e\1p" + packed_values + "\x20\1q\7" + values;
  std::string text;
  const auto on_item = [&text](const Item& item) {
    text += fmt::format("{}={} ", item.name, item.value);
  };
  const auto on_key = [&](const Key& key) {
    return read_value(key.value, {}, {.on_item = on_item}).transform([](const auto&) {});
  };
  EXPECT_TRUE(check_file(file_of(definition + keys, "REDIS0015"), {}, {.on_key = on_key}));
  EXPECT_EQ(text, "id=5 name=ann id=5 name=ann ");
  EXPECT_THAT(keys_of(file_of(keys, "REDIS0015")), HasSubstr("template 7 is not defined"));
  EXPECT_THAT(keys_of(file_of(definition + definition, "REDIS0015")), HasSubstr("defined twice"));
  EXPECT_THAT(keys_of(file_of("\x21\1k", "REDIS0015")), HasSubstr("record type 33 is unknown"));
}

TEST(Rdb, ObsoleteEncodingsAreReadOnRequest) {
  const ReadOptions all{.accepts_obsolete = true};
  const auto zipmap = string_of("\2\1f\1\2v..\1g\xfe\2\0\0\0\0ww\xff"s);
  EXPECT_EQ(decoded(Encoding::kHashZipmap, zipmap, 2, all), "f=v g=ww ");
  EXPECT_THAT(decoded(Encoding::kHashZipmap, zipmap, 2), HasSubstr("type 9 is unknown"));
  EXPECT_THAT(decoded(Encoding::kHashZipmap, string_of("\1\1f\5\0v\xff"s), 2, all),
              HasSubstr("a zipmap is malformed"));
  EXPECT_EQ(decoded(Encoding::kValkeyHashWithTtls, "\1\7\1f\1v", 12, all), "f=v until 7");
  EXPECT_EQ(decoded(Encoding::kPreviewHashListpackWithTtls, listpack(3, "\1\1\2\1\3\1"), 12, all),
            "1=2 until 3");
  const auto too_long = "\0\5\1\0\0"s;  // no entries, and the length 5
  EXPECT_EQ(decoded(Encoding::kStream, too_long, 9, all), "");
  EXPECT_THAT(keys_of(file_of("\x0f\6orders" + too_long)),
              HasSubstr("in key orders of database 0: a stream is malformed"));
}

TEST(Rdb, RecordsOfOneServerOnlyAreSkipped) {
  const auto key = "\0\1k\1v"s;
  EXPECT_EQ(keys_of(file_of("\xf3\1name\2\7\0\x6b\x40\x43"s + key, "REDIS0013")), "0/k/0 ");
  EXPECT_EQ(keys_of(file_of("\xf3\3job\1\5\7" + key, "VALKEY080")), "0/k/0 ");
}

TEST(Rdb, ALaterVersionIsReadUpToItsFirstUnknownRecord) {
  const auto key = "\0\1k\1v"s;
  for (const auto* signature : {"REDIS0017", "REDIS0018", "VALKEY081", "VALKEY082"}) {
    EXPECT_EQ(keys_of(file_of(key, signature)), "0/k/0 ") << signature;
  }
  for (const auto* signature : {"REDIS0018", "VALKEY082"}) {
    EXPECT_THAT(keys_of(file_of(key + "\xf0", signature)),
                HasSubstr("record type 240 at byte 14 is unknown"));
  }
  EXPECT_EQ(keys_of(file_of("\xf1" + key, "REDIS0017")), "0/k/0 ");
  EXPECT_EQ(keys_of(file_of("\xf2\7\1\1f" + key, "REDIS0018")), "0/k/0 ");
  EXPECT_THAT(keys_of(file_of("\xf2*1\r\n$4\r\nPING\r\n", "VALKEY081")),
              HasSubstr("242 is a replicated command"));
}

TEST(Rdb, MemberTtlsAndPathHashesAreNamed) {
  const Bytes earliest(8, '\1');
  EXPECT_EQ(decoded(Encoding::kSetWithTtls, earliest + "\2\0\1x\1\1y"s, 17),
            "x y the TTLs of set members");
  EXPECT_EQ(decoded(Encoding::kSetListpackWithTtls, earliest + listpack(2, "\x81x\2\5\1"), 17),
            "x the TTLs of set members");
  EXPECT_EQ(decoded(Encoding::kValkeyPathHash, "\1\1p\1\1f\1v", 81), "the path hash type");
  EXPECT_THAT(decoded(Encoding::kValkeyPathHash, "\1\1p\1\1f\1v", 80), HasSubstr("23 is unknown"));
}

TEST(Rdb, ACompressedBitmapBecomesAString) {
  const auto bitmap = [](std::uint64_t size, const Bytes& bucket) {
    Bytes out;
    put_length(out, size);
    return decoded(Encoding::kBitmap, out + string_of('\1' + Bytes(11, '\0') + bucket), 17);
  };
  const auto without_runs = "\x3a\x30\0\0\1\0\0\0\0\0"s;
  const auto offset = "\x10\0\0\0"s;
  const auto array = without_runs + "\1\0"s + offset + "\1\0\x0f\0"s;
  EXPECT_EQ(bitmap(3, array), "\x40\1\0 "s);
  EXPECT_THAT(bitmap(1, array), HasSubstr("a bitmap is malformed"));
  EXPECT_THAT(bitmap(3, array.substr(0, array.size() - 1)), HasSubstr("a bitmap is malformed"));
  EXPECT_EQ(bitmap(3, "\x3b\x30\0\0\1\0\0\x0d\0\1\0\4\0\x0d\0"s), "\x0f\xff\xc0 ");
  EXPECT_EQ(bitmap(8192, without_runs + "\xff\x1f" + offset + Bytes(8192, '\1')),
            Bytes(8192, '\x80') + ' ');
  EXPECT_EQ(bitmap(std::uint64_t{1} << 40, array), "bitmaps above 512 MB");
}

TEST(Rdb, APreviewLibraryGetsItsFirstLine) {
  Bytes code;
  EXPECT_TRUE(read_file(file_of("\xf6\3lib\3LUA\1\4text\6return"), {},
                        {.on_library = [&code](ByteView text) { code = text; }}));
  EXPECT_EQ(code, "#!lua name=lib\nreturn");
}

TEST(Rdb, EveryTruncationAndEveryChangedByteIsAnError) {
  const auto file = file_of("\x15" + string_of("s") + sample_stream());
  ASSERT_EQ(keys_of(file), "0/s/0 ");
  for (std::size_t at = 0; at < file.size(); ++at) {
    EXPECT_THAT(keys_of(file.substr(0, at)), HasSubstr(at < 9 ? "not an RDB" : "truncated")) << at;
    auto changed = file;
    changed[at] ^= 0x10;
    EXPECT_THAT(keys_of(changed), HasSubstr("error: ")) << at;
  }
}

TEST(Rdb, OnlyALeadingPropertyIsAnOmission) {
  Bytes note;
  put_property(note, Bytes(kNoteProperty) + "unchecked");
  Bytes warning;
  put_property(warning, kWarningProperty, "lost");
  EXPECT_EQ(leading_omission(note + warning), "lost");
  EXPECT_EQ(leading_omission(note), "");
  EXPECT_EQ(leading_omission(""), "");
  EXPECT_EQ(leading_omission(note + '\0' + string_of("k") + string_of(warning)), "");
  for (std::size_t size = 0; size < warning.size(); ++size) {
    EXPECT_EQ(leading_omission(warning.substr(0, size)), "") << size;
  }
}

TEST(Rdb, APayloadNeedsItsChecksum) {
  auto payload = '\0' + string_of("v");
  auto newer = payload + "\x0f\0"s;
  seal_payload(payload);
  EXPECT_EQ(open_payload(payload).value().bytes, "\1v");
  payload[2] = 'w';
  EXPECT_FALSE(open_payload(payload));
  Checksum checksum;
  checksum.add(newer);
  put_fixed(newer, checksum.value());
  EXPECT_TRUE(open_payload(newer));
  EXPECT_FALSE(open_payload(newer, ZeroChecksum::kRefuse, Versions::kOfOldRestore));
}

}  // namespace
}  // namespace kvorum::rdb
