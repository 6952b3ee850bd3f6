FROM oven/bun:1.5.0
WORKDIR /app
COPY . .
RUN bun install --frozen-lockfile --production
ENV HOST=0.0.0.0 OWED_HOST=0.0.0.0
# A numeric ID lets Kubernetes verify runAsNonRoot.
USER 10001:10001
ENTRYPOINT ["bun"]
CMD ["server.ts"]
