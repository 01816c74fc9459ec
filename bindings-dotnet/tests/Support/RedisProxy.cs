using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Tenure.Tests;

/// <summary>Passes commands to Redis, except that those which contain a text are answered with a temporary error.</summary>
internal sealed class RedisProxy : IDisposable
{
    private static readonly string[] Refusal = ["EVAL", "return redis.error_reply('LOADING Redis is loading the dataset in memory')", "0"];

    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly TaskCompletionSource refused = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly int serverPort;
    private readonly string? text;

    public RedisProxy(int serverPort, string? text = null)
    {
        (this.serverPort, this.text) = (serverPort, text);
        listener.Start();
        _ = AcceptAsync();
    }

    public string Url => $"redis://{listener.LocalEndpoint}";

    /// <summary>Whether new connections are closed at once. Unlike a stopped server, this keeps the port.</summary>
    public bool IsDown { get; set; }

    public Task Refused => refused.Task.WaitAsync(WaitLimit);

    public void Dispose() => listener.Dispose();

    private async Task AcceptAsync()
    {
        while (true)
            _ = ServeAsync(await listener.AcceptTcpClientAsync());
    }

    private async Task ServeAsync(TcpClient accepted)
    {
        using TcpClient client = accepted, server = new();
        if (IsDown)
            return;
        await server.ConnectAsync(IPAddress.Loopback, serverPort);
        await Task.WhenAny(server.GetStream().CopyToAsync(client.GetStream()), ForwardAsync(client.GetStream(), server.GetStream()));
    }

    private async Task ForwardAsync(Stream client, Stream server)
    {
        using var reader = new StreamReader(client, Encoding.Latin1, detectEncodingFromByteOrderMarks: false);
        while (await reader.ReadLineAsync() is { } header)
        {
            var command = new string[Count(header)];
            for (var index = 0; index < command.Length; index++)
            {
                var word = new char[Count((await reader.ReadLineAsync())!) + 2];
                await reader.ReadBlockAsync(word);
                command[index] = new(word[..^2]);
            }
            if (text is not null && command.Any(word => word.Contains(text, StringComparison.Ordinal)))
            {
                command = Refusal;
                refused.TrySetResult();
            }
            var words = string.Concat(command.Select(word => $"${word.Length}\r\n{word}\r\n"));
            await server.WriteAsync(Encoding.Latin1.GetBytes($"*{command.Length}\r\n{words}"));
        }
    }

    private static int Count(string line) => int.Parse(line[1..], CultureInfo.InvariantCulture);
}
