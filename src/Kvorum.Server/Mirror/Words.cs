using System.Globalization;
using System.Text;

namespace Kvorum.Server.Mirror;

/// <summary>What is said to a Redis server.</summary>
internal static class Words
{
    public static readonly ReadOnlyMemory<byte> Auth = "AUTH"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Select = "SELECT"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Ping = "PING"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Info = "INFO"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Scan = "SCAN"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Match = "MATCH"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Count = "COUNT"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Watch = "WATCH"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Multi = "MULTI"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Exec = "EXEC"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Get = "GET"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> GetRange = "GETRANGE"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Exists = "EXISTS"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> MGet = "MGET"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Set = "SET"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> MSet = "MSET"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Px = "PX"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> PExpire = "PEXPIRE"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> Del = "DEL"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> RPush = "RPUSH"u8.ToArray();
    public static readonly ReadOnlyMemory<byte> LRange = "LRANGE"u8.ToArray();

    public static byte[] Number(long number) => Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));

    public static byte[] Hexadecimal(ulong number) =>
        Encoding.ASCII.GetBytes(number.ToString("x16", CultureInfo.InvariantCulture));
}
