"""Lua scripts that redis-server 7.0 and kvorum must answer alike, without keys or arguments."""

TEXTS = r"""
return 1
return {1, 2, nil, 4}
return {1, 2, a = 3}
return {true, false, 1.99, -1.99, 1e300, 'x', {}, {{1}}}
return function() end
return nil
return
return {double = 3.5}
return {map = {a = 1}}
return {set = {a = 1}}
redis.setresp(3) return {true, false}
return {big_number = '12345678901234567890123'}
return {big_number = '1\r\n2', map = {}}
return {verbatim_string = {format = 'markdown', string = 'a\r\nb'}}
return {verbatim_string = {format = 'a', string = ''}}
redis.call('sadd', 'nosort', 'b', 'c', 'a') return redis.call('sort', 'nosort', 'by', '_', 'desc')
getmetatable(_G).__index = {}
return {ok = 'fine'}
return {err = 'MY own'}
return redis.error_reply('MY own')
return redis.error_reply('-MY own')
return redis.error_reply('own')
return redis.error_reply()
return redis.status_reply('fine')
return redis.sha1hex('') .. redis.sha1hex(('abc'):rep(50))
return redis.sha1hex()
return foo
foo = 1
_G.foo = 1
error('boom')
error('boom', 0)
error()
error({err = 'MY boom'})
assert(false)
assert(nil, 'why')
local x; return x.y
local x; return x()
return 1 + nil
return {} .. 'a'
return {} < {}
return #5
redis.foo()
syntax error here
return (
return redis.call()
return redis.call({})
return redis.call('get')
return redis.call('nosuch', 'a')
return redis.pcall('nosuch', 'a')
return redis.call('multi')
return redis.call('eval', 'return 1', 0)
return redis.call('ping')
return redis.call('echo', 'x')
return redis.call('set', 't1', {})
return {pcall(redis.call, 'get')}
return redis.pcall('get').err
return {redis.call('set', 't1', 'y'), redis.call('set', 't1', 'y').ok, redis.pcall('incr', 't1')}
redis.call('set', 't1', 1e16) return redis.call('get', 't1')
redis.call('set', 't1', 0.125) return redis.call('get', 't1')
redis.setresp(4)
redis.setresp(3) redis.call('hset', 'h1', 'a', 1) return redis.call('hgetall', 'h1').map.a
redis.setresp(3) redis.call('zadd', 'z1', 1.5, 'a') return redis.call('zscore', 'z1', 'a')
redis.setresp(3) return type(redis.call('get', 'none'))
return type(redis.call('get', 'none'))
redis.log('x')
return tostring(1e15) .. tostring(1e14) .. tostring(0.1) .. tostring(-0) .. 1/3
return {type(next({})), select('#', 1, nil, nil), tonumber('0x10'), tonumber('z', 36)}
return {unpack({1, 2, 3}, 2)}
return {xpcall(function() error('a') end, function(e) return 'h:' .. e end)}
return {pcall(error, 'x')}
return coroutine.wrap(function() coroutine.yield(1) end)()
return loadstring('return 1')()
return {loadstring('return (')}
return table.concat({1, 2, 3}, ',', 2)
return table.concat({1, {}, 3}, ',')
local t = {3, 1, 2} table.sort(t) return t
local t = {'b', 'a', 'C', ''} table.sort(t, function(a, b) return a > b end) return t
local t = {1, 2, 3} table.insert(t, 2, 9) table.remove(t, 1) table.remove(t) return t
return string.format('%s %d %5.2f %q %x', 'a', 3, 2.5, 'a"b\n\0c', 255)
return string.format('%c %i %o %e %g %%', 65, 3, 8, 1.5, 2)
return string.format('%d', 'x')
return {('abc'):upper(), ('ABC'):lower(), ('abc'):reverse(), ('abc'):len(), ('abc'):byte(2)}
return {('abc'):sub(-2), ('abc'):rep(3), ('abc'):rep(0), string.char(97, 98)}
return {('hello world'):find('o w')}
return {('hello'):find('l+')}
return {('a.b'):find('.', 1, true)}
return {('abc'):find('b', -1), ('abc'):find('', 10)}
return {('abc'):find('()b()')}
return {('abc'):find('[a-b]*', 2)}
return {('hello world'):gsub('(o)', '<%1>')}
return {('hello'):gsub('', '-')}
return {('abc'):gsub('%w', '%0%0', 2)}
return {('abc'):gsub('%w', {a = '1', b = false})}
return {('abc'):gsub('%w', {a = true})}
return {('abc'):gsub('(a)(b)', function(a, b) return b .. a end)}
return {('abc'):gsub('^a', 'x')}
return ('abc'):gsub('(a', 'x')
return ('abc'):gsub('[a', 'x')
return ('abc'):gsub('%', 'x')
return ('abc'):gsub('a', '%1%2')
return ('abc'):gsub('a)', 'x')
return ('abc'):match('%f')
return ('abc'):match('%b')
return {('key = val'):match('(%w+)%s*=%s*(%w+)')}
return {('  x y '):match('^%s*(.-)%s*$')}
return {('a(b(c)d)e'):match('%b()')}
return {('THE (quick) fox'):gsub('%f[%a]%a+', 'W')}
return {('abcabc'):match('(a(b)c)%1')}
return {('x]y-z^'):gsub('[%]^-]', '.')}
return {('[]'):match('[]]'), ('a-'):match('[a-]+'), ('b'):match('[^a]')}
local t = {} for w in ('one two'):gmatch('%a+') do t[#t + 1] = w end return t
local t = {} for k, v in ('a=1, b=2'):gmatch('(%w+)=(%w+)') do t[#t + 1] = k .. v end return t
local t = {} for p in ('abc'):gmatch('()') do t[#t + 1] = p end return t
return cjson.encode({1, 2, {a = cjson.null}})
return cjson.encode({b = 'x/y"\\\n\t\0\127é'})
return cjson.encode({[1] = 1, [3] = 3})
return cjson.encode({[1] = 1, [100] = 3})
return cjson.encode({1, 2, a = 3})
return cjson.encode({})
return cjson.encode({0.1, 1e100, 123456789012345678, -0.5})
return cjson.encode(0/0)
return cjson.encode({function() end})
return cjson.encode({[true] = 1})
return cjson.encode('a', 'b')
local t = {} t.t = t return cjson.encode(t)
return cjson.decode('{"a":{"b":[1,2,{"c":null}]}}').a.b[2]
return cjson.decode('{')
return cjson.decode('')
return cjson.decode('[1,2')
return cjson.decode('[1,]')
return cjson.decode('{"a" 1}')
return cjson.decode('{a:1}')
return cjson.decode('[1] x')
return cjson.decode('nul')
return cjson.decode('"abc')
return cjson.decode('"a\\x"')
return cjson.decode('"a\\u12"')
return cjson.decode('"a\\ud83d"')
return cjson.decode('"a\\u00e9\\ud83d\\ude00\\n\\/"')
return tostring(cjson.decode('null')) .. tostring(cjson.decode(' true ')) .. cjson.decode('-1.5e3')
return cjson.decode('-')
return cjson.decode(('['):rep(1001))
return cmsgpack.pack(1, -1, 127, 128, 255, 256, 65535, 65536, 4294967296, -32, -33, -129, -32769)
return cmsgpack.pack(-2147483649, 1.5, 0.1, 'a', true, false, nil, {}, {1, 2}, {a = 1})
return cmsgpack.pack({[1] = 1, [3] = 1}, {1, nil, 3}, ('x'):rep(40), ('y'):rep(300))
return cmsgpack.pack()
local t = {} t[1] = t return cmsgpack.pack(t)
return {cmsgpack.unpack(cmsgpack.pack(1, -1, 'a', 300, -300, 70000, -70000, {1, {2}}))}
return cmsgpack.unpack(cmsgpack.pack({a = {b = 'c'}})).a.b
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2))}
return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 2, 1)}
return cmsgpack.unpack('\129')
return cmsgpack.unpack('\193')
return {bit.band(255, 15, 7), bit.bor(1, 2, 4), bit.bxor(5, 1), bit.bnot(0), bit.lshift(1, 31)}
return {bit.rshift(-1, 28), bit.arshift(-256, 4), bit.rol(0x12345678, 8), bit.ror(0x12345678, 8)}
return {bit.bswap(0x12345678), bit.tobit(0xffffffff), bit.tobit(2.5), bit.lshift(1, 33)}
return {bit.tohex(255), bit.tohex(255, 4), bit.tohex(255, -4), bit.tohex(-1)}
return bit.band('a')
redis.call('set', 't1', 'y') return redis.call('bitcount', 't1', -1, -100, 'x')
return struct.pack('>IhBs', 1, 2, 3, 'abc')
return struct.pack('<i2i4i8', -1, -2, -3)
return struct.pack('bBhHlLTiI', -1, 1, -1, 1, -1, 1, 1, -1, 1)
return struct.pack('!8 b d', 1, 2.5) .. struct.pack('!4 b i', 1, 2) .. struct.pack('>fdx', 1.5, 2.5)
return struct.pack('c3c0i3', 'abcdef', 'xyz', 5)
return struct.pack('i33', 5)
return struct.pack('q', 5)
return struct.pack('c5', 'abc')
return {struct.unpack('>IhBs', struct.pack('>IhBs', 1, 2, 3, 'abc'))}
return {struct.unpack('Bc0', '\3abcdef')}
return {struct.unpack('<i2H', '\255\255\255\255')}
return {struct.unpack('c2', 'abcdef', 3)}
return struct.unpack('>I', 'ab')
return struct.unpack('s', 'abcdef')
return {struct.size('ihb'), struct.size('!ihbd'), struct.size('>!8bi8')}
return struct.size('s')
return redis.call('geoadd', 'g1', 13.36, 38.11, 'a', 15.08, 37.5, 'b', 2.35, 48.86, 'c')
return redis.call('geosearch', 'g1', 'FROMLONLAT', 15, 37, 'BYRADIUS', 3000, 'km', 'ASC')
return redis.call('geosearch', 'g1', 'FROMMEMBER', 'b', 'BYRADIUS', 3, 'km', 'DESC', 'COUNT', 2)
redis.call('zadd', 'g2', 'inf', 'c') return redis.call('georadiusbymember', 'g2', 'c', 5, 'km')
return {math.floor(3.7), math.max(1, 2), math.fmod(7, 3), math.abs(-1), math.huge}
""".strip().split("\n")
