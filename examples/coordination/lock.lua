-- A fair lock with fencing tokens (docs/developing/coordination.md).
-- KEYS: the lock and its queue. ARGV: acquire, renew or release; the owner; the TTL in ms.
-- Returns the owner's token or 0, and the holder's remaining time in ms.
-- A waiter has a stream, <lock>:<owner>. Its token arrives there after the entry 0-1, and the
-- stream expires if the waiter dies.
local lock, queue = KEYS[1], KEYS[2]
local action, caller, ttl = ARGV[1], ARGV[2], tonumber(ARGV[3])
local time = redis.call('TIME')
local now = string.format('%d%06d', time[1], time[2])
local is_holder = redis.call('HGET', lock, 'owner') == caller

local function stream_of(owner)
  return lock .. ':' .. owner
end

local function join_queue()
  redis.call('ZADD', queue, 'NX', now, caller)
  redis.call('XADD', stream_of(caller), '0-1', 'token', 0)
  redis.call('PEXPIRE', queue, 2 * ttl)
  redis.call('PEXPIRE', stream_of(caller), 2 * ttl)
end

local function grant_to_oldest_waiter()
  for _ = 1, redis.call('ZCARD', queue) do
    local waiter = redis.call('ZPOPMIN', queue)[1]
    if redis.call('XADD', stream_of(waiter), 'NOMKSTREAM', '*', 'token', now) then
      redis.call('HSET', lock, 'owner', waiter, 'token', now)
      redis.call('PEXPIRE', lock, ttl)
      return
    end
  end
end

redis.call('DEL', stream_of(caller))
if action == 'release' then
  redis.call('ZREM', queue, caller)
  if is_holder then redis.call('DEL', lock) end
elseif is_holder then
  redis.call('PEXPIRE', lock, ttl)
elseif action == 'acquire' then
  join_queue()
end
if redis.call('EXISTS', lock) == 0 then grant_to_oldest_waiter() end

local holder = redis.call('HMGET', lock, 'owner', 'token')
return {holder[1] == caller and tonumber(holder[2]) or 0, redis.call('PTTL', lock)}
