//! Runs a real Prometheus on loopback, with samples that were written beforehand.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::ports::reserved_address;

/// A server, which ends when it is dropped. `prometheus` and `promtool` must be in `PATH`.
pub struct Prometheus {
    process: Child,
    address: SocketAddr,
}

impl Prometheus {
    /// Starts a server in `directory`, with a configuration and the OpenMetrics that `write` writes.
    pub fn start(
        directory: &Path,
        config: &str,
        write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
    ) -> Prometheus {
        let mut samples = BufWriter::new(File::create(directory.join("samples.txt")).unwrap());
        write(&mut samples)
            .and_then(|()| samples.write_all(b"# EOF\n"))
            .and_then(|()| samples.flush())
            .unwrap();
        fs::write(directory.join("prometheus.yml"), config).unwrap();

        let mut import = Command::new("promtool");
        import.args(["tsdb", "create-blocks-from", "openmetrics", "samples.txt", "data"]);

        // promtool reads the whole file once for each block, which is two hours long by default.
        import.arg("--max-block-duration=162h");
        let imported = import.current_dir(directory).output().unwrap();
        assert!(imported.status.success(), "{}", String::from_utf8_lossy(&imported.stderr));

        let address = reserved_address();
        let mut command = Command::new("prometheus");
        command.args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            "--storage.tsdb.retention.time=100y",
        ]);
        command.arg(format!("--web.listen-address={address}")).current_dir(directory);
        let server =
            Prometheus { process: command.stderr(Stdio::null()).spawn().unwrap(), address };

        let deadline = Instant::now() + Duration::from_secs(90);
        while !server.get("/-/ready").is_ok_and(|response| response.contains(" 200 ")) {
            assert!(Instant::now() < deadline, "Prometheus did not start");
            std::thread::sleep(Duration::from_millis(100));
        }
        server
    }

    /// Returns its plain URL.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Sums the series of its own metrics whose lines contain `text`.
    pub fn own_metric(&self, text: &str) -> f64 {
        let page = self.get("/metrics").unwrap();
        let samples = page.lines().filter(|line| !line.starts_with('#') && line.contains(text));
        samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
    }

    fn get(&self, path: &str) -> io::Result<String> {
        let (mut stream, mut response) = (TcpStream::connect(self.address)?, String::new());
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut response)?;
        Ok(response)
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
