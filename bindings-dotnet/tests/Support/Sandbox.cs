using System.Net;
using System.Net.Sockets;

namespace Tenure.Tests;

/// <summary>One test's own folder, server, store and child processes.</summary>
internal sealed class Sandbox : IAsyncDisposable
{
    private readonly List<Child> children = [];

    public string Folder { get; } = Directory.CreateTempSubdirectory("tenure-dotnet-").FullName;

    public string Url { get; private set; } = "";

    public int Port { get; private set; }

    public LockStore Store { get; private set; } = null!;

    /// <summary>The Redis server. It is null for a folder.</summary>
    public Child Server { get; private set; } = null!;

    public async Task OpenAsync(StoreKind kind)
    {
        if (kind == StoreKind.Redis)
            (Server, Port) = await StartRedisAsync();
        Url = kind == StoreKind.Redis ? $"redis://127.0.0.1:{Port}" : Path.Combine(Folder, "locks");
        Store = await LockStore.ConnectAsync(Url);
    }

    public async Task<(Child Server, int Port)> StartRedisAsync(params string[] settings)
    {
        // Another process can take the port before the server does.
        for (var attempt = 0; attempt < 5; attempt++)
        {
            var port = FreePort();
            var server = Start("redis-server", ["--bind", "127.0.0.1", "--port", $"{port}", "--save", "", "--dir", Folder, .. settings]);
            while (await server.ReadLineAsync() is { } line)
            {
                if (line.Contains("Ready to accept connections", StringComparison.Ordinal))
                    return (server, port);
            }
        }
        throw new IOException("redis-server did not start");
    }

    public Task RedisAsync(string command) =>
        Start("redis-cli", ["-e", "-h", "127.0.0.1", "-p", $"{Port}", .. command.Split(' ')]).SucceedsAsync();

    public Child Start(string program, params string[] arguments)
    {
        children.Add(new(program, arguments));
        return children[^1];
    }

    /// <summary>Runs a static method of this program in a process of its own.</summary>
    public Child Start(Func<string, Task> role)
    {
        string[] arguments = [Child.Flag, role.Method.Name, Url];
        var program = Environment.ProcessPath!;
        return Start(program, Path.GetFileName(program) == "dotnet" ? [typeof(Child).Assembly.Location, .. arguments] : arguments);
    }

    public Task<Lease> Take(string name, LockOptions? options = null) => Store.Lock(name, options ?? LongTtl).AcquireAsync(WaitLimit);

    public async Task<bool> IsHeld(string name) => (await Store.GetStatusAsync(name)).IsHeld;

    public ValueTask DisposeAsync()
    {
        Store?.Dispose();
        Enumerable.Reverse(children).ToList().ForEach(child => child.Dispose());
        try
        {
            Directory.Delete(Folder, recursive: true);
        }
        catch (IOException error)
        {
            // A release in the background can still write to it.
            Console.Error.WriteLine($"{Folder} was not deleted: {error.Message}");
        }
        return ValueTask.CompletedTask;
    }

    private static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }
}
